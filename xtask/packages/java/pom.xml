<?xml version="1.0" encoding="UTF-8"?>
<!-- The dependencies of Spring.java. The starter's own POM must bring in the client. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>

  <groupId>lseq</groupId>
  <artifactId>starter-user</artifactId>
  <version>1</version>

  <dependencies>
    <dependency>
      <groupId>io.github.lamport-seq</groupId>
      <artifactId>lamport-seq-spring-boot-starter</artifactId>
      <version>${lseq.version}</version>
    </dependency>
    <dependency>
      <groupId>org.springframework.boot</groupId>
      <artifactId>spring-boot-starter</artifactId>
      <version>4.2.1</version>
    </dependency>
  </dependencies>
</project>
