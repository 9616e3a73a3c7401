<?xml version="1.0" encoding="UTF-8"?>
<!-- SPDX-License-Identifier: MIT -->
<project child.project.url.inherit.append.path="false">
  <modelVersion>4.0.0</modelVersion>
  <groupId>holdfast</groupId>
  <artifactId>holdfast-parent</artifactId>
  <version>${revision}</version>
  <packaging>pom</packaging>
  <name>Holdfast's parent POM</name>
  <description>The settings that Holdfast's Java modules share</description>
  <licenses><license><name>MIT</name></license></licenses>
  <!-- scripts/set-release writes url, scm and developers here. -->
  <modules>
    <module>core</module>
    <module>shedlock</module>
    <module>spring-integration</module>
    <module>spring-boot-starter</module>
  </modules>
  <properties>
    <revision>0.11.0</revision>
    <maven.compiler.release>25</maven.compiler.release>
    <project.build.sourceEncoding>UTF-8</project.build.sourceEncoding>
    <!-- The tests need an agent. The profile "tests" runs them if HOLDFAST_AGENT names one. -->
    <skipTests>true</skipTests>
  </properties>
  <build>
    <plugins>
      <plugin><artifactId>maven-compiler-plugin</artifactId><version>3.16.0</version></plugin>
      <plugin><artifactId>maven-dependency-plugin</artifactId><version>3.11.0</version></plugin>
      <plugin><artifactId>maven-deploy-plugin</artifactId><version>3.2.0</version></plugin>
      <plugin><artifactId>maven-install-plugin</artifactId><version>3.2.0</version></plugin>
      <plugin><artifactId>maven-jar-plugin</artifactId><version>3.5.1</version></plugin>
      <plugin><artifactId>maven-resources-plugin</artifactId><version>3.5.0</version></plugin>
      <plugin><artifactId>maven-surefire-plugin</artifactId><version>3.6.1</version></plugin>
      <plugin>
        <artifactId>maven-enforcer-plugin</artifactId><version>3.7.0</version>
        <configuration>
          <rules>
            <requireJavaVersion><version>${maven.compiler.release}</version></requireJavaVersion>
            <requireMavenVersion><version>3.10</version></requireMavenVersion>
          </rules>
        </configuration>
        <executions>
          <execution><goals><goal>enforce</goal></goals></execution>
        </executions>
      </plugin>
      <plugin>
        <artifactId>maven-source-plugin</artifactId><version>3.4.0</version>
        <executions>
          <execution><goals><goal>jar-no-fork</goal></goals></execution>
        </executions>
      </plugin>
      <plugin>
        <artifactId>maven-javadoc-plugin</artifactId><version>3.12.0</version>
        <configuration>
          <excludePackageNames>holdfast.internal.*,holdfast.spring.internal.*</excludePackageNames>
          <doclint>all</doclint>
          <failOnWarnings>true</failOnWarnings>
          <quiet>true</quiet>
          <notimestamp>true</notimestamp>
          <detectOfflineLinks>false</detectOfflineLinks>
        </configuration>
        <executions>
          <execution><goals><goal>jar</goal></goals></execution>
        </executions>
      </plugin>
      <!-- A module's published POM needs no parent, so that its jar also installs by itself. -->
      <plugin>
        <groupId>org.codehaus.mojo</groupId><artifactId>flatten-maven-plugin</artifactId><version>1.9.0</version>
        <configuration>
          <flattenMode>oss</flattenMode>
          <updatePomFile>true</updatePomFile>
          <outputDirectory>${project.build.directory}</outputDirectory>
        </configuration>
        <executions>
          <execution><phase>prepare-package</phase><goals><goal>flatten</goal></goals></execution>
        </executions>
      </plugin>
      <!-- "mvn spotless:apply" formats the sources, and "mvn spotless:check" checks them. -->
      <plugin>
        <groupId>com.diffplug.spotless</groupId><artifactId>spotless-maven-plugin</artifactId><version>3.11.0</version>
        <configuration>
          <java>
            <excludes><exclude>**/ErrorTable.java</exclude><exclude>**/MetricTable.java</exclude></excludes>
            <palantirJavaFormat><version>2.103.0</version></palantirJavaFormat>
          </java>
        </configuration>
      </plugin>
    </plugins>
  </build>
  <profiles>
    <profile>
      <id>tests</id>
      <activation><property><name>env.HOLDFAST_AGENT</name></property></activation>
      <properties><skipTests>false</skipTests></properties>
    </profile>
  </profiles>
</project>
