<?xml version="1.0" encoding="UTF-8"?>
<!-- Fetches Neo4j Community from Maven Central into a folder, so that tests can run it beside Samyama.
     Neo4j is under the GPL: it is run, and no part of it is committed or shipped. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>samyama</groupId>
  <artifactId>neo4j-for-comparison</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>org.neo4j</groupId>
      <artifactId>neo4j</artifactId>
      <version>${neo4j.version}</version>
      <exclusions>
        <!-- Only Neo4j's Parquet import needs it, and not every mirror has it. -->
        <exclusion>
          <groupId>blue.strategic.parquet</groupId>
          <artifactId>parquet-floor</artifactId>
        </exclusion>
      </exclusions>
    </dependency>
    <dependency>
      <groupId>org.neo4j</groupId>
      <artifactId>neo4j-bolt</artifactId>
      <version>${neo4j.version}</version>
    </dependency>
  </dependencies>
  <profiles>
    <profile>
      <id>apoc</id>
      <activation>
        <property><name>apoc.version</name></property>
      </activation>
      <dependencies>
        <dependency>
          <groupId>org.neo4j.procedure</groupId>
          <artifactId>apoc-core</artifactId>
          <version>${apoc.version}</version>
        </dependency>
        <dependency>
          <groupId>org.neo4j.procedure</groupId>
          <artifactId>apoc-common</artifactId>
          <version>${apoc.version}</version>
        </dependency>
      </dependencies>
    </profile>
  </profiles>
</project>
