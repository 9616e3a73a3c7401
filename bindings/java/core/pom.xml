<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: MIT -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <parent>
    <groupId>holdfast</groupId>
    <artifactId>holdfast-parent</artifactId>
    <version>${revision}</version>
  </parent>
  <artifactId>holdfast</artifactId>
  <name>Holdfast</name>
  <description>Locks that hold across machines, and guards that keep your data right when a lock fails</description>
  <licenses>
    <license>
      <name>MIT</name>
      <comments>Holdfast itself. The other licences are those of the libraries in the jars with an agent.</comments>
    </license>
    <license><name>Apache-2.0</name><comments>only in the agent</comments></license>
    <license><name>blessing</name><comments>only in the agent</comments></license>
    <license><name>BSD-1-Clause</name><comments>only in the agent</comments></license>
    <license><name>BSD-3-Clause</name><comments>only in the agent</comments></license>
    <license><name>curl</name><comments>only in the agent</comments></license>
    <license><name>LGPL-2.1-or-later</name><comments>only in the agent</comments></license>
    <license><name>PostgreSQL</name><comments>only in the agent</comments></license>
    <license><name>X11-distribute-modifications-variant</name><comments>only in the agent</comments></license>
    <license><name>Zlib</name><comments>only in the agent</comments></license>
    <license><name>ZPL-2.1</name><comments>only in the agent</comments></license>
  </licenses>
  <!-- A program that uses the client gets none of these. It is compiled against those that are provided. -->
  <dependencies>
    <dependency>
      <groupId>org.springframework</groupId><artifactId>spring-orm</artifactId><version>7.1.1</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.hibernate.orm</groupId><artifactId>hibernate-core</artifactId><version>7.4.18.Final</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.mybatis</groupId><artifactId>mybatis</artifactId><version>3.6.0</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.mybatis</groupId><artifactId>mybatis-spring</artifactId><version>4.1.0</version>
      <scope>provided</scope>
    </dependency>
    <dependency>
      <groupId>org.springframework</groupId><artifactId>spring-context</artifactId><version>7.1.1</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.junit.platform</groupId><artifactId>junit-platform-console</artifactId><version>6.1.3</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.junit.jupiter</groupId><artifactId>junit-jupiter</artifactId><version>6.1.3</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>tools.jackson.core</groupId><artifactId>jackson-databind</artifactId><version>3.3.1</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.postgresql</groupId><artifactId>postgresql</artifactId><version>42.7.15</version>
      <scope>test</scope>
    </dependency>
    <dependency>
      <groupId>org.mariadb.jdbc</groupId><artifactId>mariadb-java-client</artifactId><version>4.0.0</version>
      <scope>test</scope>
    </dependency>
  </dependencies>
  <build>
    <resources>
      <resource>
        <directory>../../../src/guards</directory>
        <targetPath>holdfast/guards</targetPath>
        <includes>
          <include>postgresql/schema.sql</include>
          <include>mysql/schema.sql</include>
          <include>*/schema/*.sql</include>
          <include>mysql/existing.sql</include>
          <include>mysql/replace.sql</include>
          <include>mysql/too_old.sql</include>
        </includes>
      </resource>
      <resource>
        <directory>../../..</directory>
        <targetPath>META-INF</targetPath>
        <includes><include>LICENSE</include></includes>
      </resource>
    </resources>
  </build>
  <profiles>
    <!-- With -Dholdfast.dist=FOLDER, the jars with the agent that "make dist" has written there become classifiers. -->
    <profile>
      <id>agents</id>
      <activation><property><name>holdfast.dist</name></property></activation>
      <build>
        <plugins>
          <plugin>
            <groupId>org.codehaus.mojo</groupId><artifactId>build-helper-maven-plugin</artifactId>
            <version>3.8.0</version>
            <executions>
              <execution><goals><goal>attach-artifact</goal></goals></execution>
            </executions>
            <configuration>
              <artifacts>
                <artifact>
                  <file>${holdfast.dist}/holdfast-${project.version}-linux-x86_64.jar</file>
                  <classifier>linux-x86_64</classifier>
                </artifact>
                <artifact>
                  <file>${holdfast.dist}/holdfast-${project.version}-linux-aarch64.jar</file>
                  <classifier>linux-aarch64</classifier>
                </artifact>
                <artifact>
                  <file>${holdfast.dist}/holdfast-${project.version}-windows-x86_64.jar</file>
                  <classifier>windows-x86_64</classifier>
                </artifact>
                <artifact>
                  <file>${holdfast.dist}/holdfast-${project.version}-macos-aarch64.jar</file>
                  <classifier>macos-aarch64</classifier>
                </artifact>
                <artifact>
                  <file>${holdfast.dist}/holdfast-${project.version}-macos-x86_64.jar</file>
                  <classifier>macos-x86_64</classifier>
                </artifact>
                <artifact>
                  <file>${holdfast.dist}/holdfast-${project.version}-agents.jar</file>
                  <classifier>agents</classifier>
                </artifact>
              </artifacts>
            </configuration>
          </plugin>
        </plugins>
      </build>
    </profile>
  </profiles>
</project>
