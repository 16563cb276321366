# Ports Flyway and Spring Batch to Spring Boot 3, in addition to clients/java/example/boot-3.sed.
/starter-flyway/d
s/starter-batch-jdbc/starter-batch/
s/batch\.core\.job\.\(parameters\.\)\?Job/batch.core.Job/
s/batch\.infrastructure/batch/
s/JobOperator/JobLauncher/
s/operator\.start/operator.run/
