# Ports the example to Spring Boot 3.5, which has other packages and no starters for test slices.
s/<version>4\.2\.1</<version>3.5.16</
/<dependency>.*-test<\/artifactId>/d
s/boot\.data\.jpa\.test\.autoconfigure/boot.test.autoconfigure.orm.jpa/
s/boot\.data\.cassandra\.test\.autoconfigure/boot.test.autoconfigure.data.cassandra/
s/boot\.health\.contributor/boot.actuate.health/
s/boot\.hibernate\.autoconfigure/boot.autoconfigure.orm.jpa/
