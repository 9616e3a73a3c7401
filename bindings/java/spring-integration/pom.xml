<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: MIT -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>holdfast</groupId>
    <artifactId>holdfast-parent</artifactId>
    <version>${revision}</version>
  </parent>
  <artifactId>holdfast-spring-integration</artifactId>
  <name>Holdfast for Spring Integration</name>
  <description>A LockRegistry for Spring Integration</description>
  <dependencies>
    <dependency>
      <groupId>${project.groupId}</groupId><artifactId>holdfast</artifactId>
      <version>${project.version}</version>
    </dependency>
    <dependency>
      <groupId>org.springframework.integration</groupId><artifactId>spring-integration-core</artifactId>
      <version>7.2.0</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter</artifactId><version>6.1.3</version>
      <scope>test</scope>
    </dependency>
  </dependencies>
</project>
