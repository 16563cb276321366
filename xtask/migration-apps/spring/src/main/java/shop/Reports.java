package shop;

import java.util.UUID;
import org.springframework.batch.core.BatchStatus;
import org.springframework.batch.core.job.JobExecutionException;
import org.springframework.batch.core.job.builder.JobBuilder;
import org.springframework.batch.core.job.parameters.JobParametersBuilder;
import org.springframework.batch.core.launch.JobOperator;
import org.springframework.batch.core.repository.JobRepository;
import org.springframework.batch.core.step.builder.StepBuilder;
import org.springframework.batch.infrastructure.repeat.RepeatStatus;
import org.springframework.stereotype.Component;
import org.springframework.transaction.PlatformTransactionManager;

/** Runs jobs, each of which inserts into every table of Spring Batch. */
@Component
record Reports(JobRepository jobs, JobOperator operator, PlatformTransactionManager transactions) {
    void run() throws JobExecutionException {
        var step = new StepBuilder("print", jobs)
                .tasklet((contribution, chunk) -> RepeatStatus.FINISHED, transactions)
                .build();
        var job = new JobBuilder("report", jobs).start(step).build();
        var parameters = new JobParametersBuilder().addString("run", UUID.randomUUID().toString());
        var execution = operator.start(job, parameters.toJobParameters());
        if (execution.getStatus() != BatchStatus.COMPLETED) {
            throw new JobExecutionException("the job failed: " + execution);
        }
    }
}
