<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: MIT -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>holdfast</groupId>
    <artifactId>holdfast-parent</artifactId>
    <version>${revision}</version>
  </parent>
  <artifactId>holdfast-shedlock</artifactId>
  <name>Holdfast for ShedLock</name>
  <description>A LockProvider for ShedLock</description>
  <dependencies>
    <dependency>
      <groupId>${project.groupId}</groupId><artifactId>holdfast</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>net.javacrumbs.shedlock</groupId><artifactId>shedlock-core</artifactId><version>7.12.0</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>net.javacrumbs.shedlock</groupId><artifactId>shedlock-test-support</artifactId><version>6.6.1</version>
      <scope>test</scope>
    </dependency>
  </dependencies>
</project>
