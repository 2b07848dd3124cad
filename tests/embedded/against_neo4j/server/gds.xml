<?xml version="1.0" encoding="UTF-8"?>
<!-- Fetches Neo4j's Graph Data Science library. It is under the GPL: it is run, and no part of it is read, committed or shipped. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>samyama</groupId>
  <artifactId>gds-for-comparison</artifactId>
  <version>1</version>
  <properties><gds.version>2.13.9</gds.version></properties>
  <dependencies>
    <dependency><groupId>org.neo4j.gds</groupId><artifactId>proc</artifactId><version>${gds.version}</version></dependency>
    <dependency><groupId>org.neo4j.gds</groupId><artifactId>proc-sysinfo</artifactId><version>${gds.version}</version></dependency>
    <dependency><groupId>org.neo4j.gds</groupId><artifactId>opengds-extension</artifactId><version>${gds.version}</version></dependency>
    <dependency><groupId>org.neo4j.gds</groupId><artifactId>open-write-services</artifactId><version>${gds.version}</version></dependency>
  </dependencies>
</project>
