//! Recovery of a per-key sequence.

use lamport_seq::SequenceName;
use lamport_seq::recovery::{Action, Concern, KeyValues, Plan, RecoveryOptions, Source};

use super::Recovery;
use crate::key_list::KeyFile;
use crate::key_report::progress_bar;

impl Recovery<'_> {
    /// Recovers a sequence that is per-key, or that the operator has supplied keys for.
    pub(super) fn recover_keys(
        &self,
        name: &SequenceName,
        options: RecoveryOptions,
    ) -> anyhow::Result<Plan> {
        let Self { client, catalog, context, args, .. } = self;
        let options = options.per_key(true);
        let draft = client.wait(catalog.plan_recovery(name, &options))?;
        let Some(definition) = draft.evidence.definition.filter(|_| draft.evidence.is_per_key)
        else {
            return Ok(draft);
        };
        let mut values = KeyValues::new(definition)?;
        self.read_key_lists(name, &mut values)?;
        let options = self.scan_keys(name, &mut values, options);
        let progress = || progress_bar(context.printer);
        let recovery =
            client.wait(catalog.plan_key_recovery(name, &options, values, progress()))?;
        if args.publish {
            return Ok(client.wait(recovery.publish(progress()))?);
        }
        let plan = recovery.plan();
        if args.execute && plan.action != Action::Blocked {
            return Ok(client.wait(recovery.execute(progress()))?);
        }
        if args.execute && plan.blockers.iter().any(|why| matches!(why, Concern::NoKeyEvidence)) {
            // Keys that may be lost must stay out of service, even once nothing else shows the loss.
            client.wait(catalog.stop_keys(plan))?;
        }
        Ok(plan.clone())
    }

    fn read_key_lists(&self, name: &SequenceName, values: &mut KeyValues) -> anyhow::Result<()> {
        for (key, value) in self.inputs.saved_keys(name) {
            values.add(key, *value)?;
        }
        for path in &self.args.keys {
            let file = KeyFile::open(path, self.client.timeout())?;
            let format = self.args.list.format(name.as_str(), values.definition());
            file.read(format, self.context.printer, |entry| values.add(&entry.key, entry.value))?;
        }
        Ok(())
    }

    /// Scans the sequence's columns into `values`, and adds failed scans to `options`.
    fn scan_keys(
        &self,
        name: &SequenceName,
        values: &mut KeyValues,
        mut options: RecoveryOptions,
    ) -> RecoveryOptions {
        let printer = self.context.printer;
        for column in self.inputs.columns(name) {
            match self.args.scan.scan_keys(&self.client, printer, column, values) {
                Ok(summary) => printer.note(&format!("scanned {column}: {summary}")),
                Err(error) => options = options.unreadable(Source::Data(column.to_string()), error),
            }
        }
        options
    }
}
