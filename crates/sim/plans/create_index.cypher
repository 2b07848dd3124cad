CREATE INDEX by_client IF NOT EXISTS FOR (w:Write) ON (w.client, w.serial)
