//! The fault rates of a plan, as a table for lookups at every message and write.

use super::fault::Fault;
use super::plan::Plan;

/// The rate of each fault, in parts per million.
#[derive(Debug)]
pub(crate) struct Rates([u32; Fault::ALL.len()]);

impl Rates {
    pub(crate) fn new(plan: &Plan) -> Self {
        let mut rates = [0; Fault::ALL.len()];
        plan.faults.iter().for_each(|(fault, rate)| rates[*fault as usize] = *rate);
        Self(rates)
    }

    pub(crate) fn of(&self, fault: Fault) -> u32 {
        self.0[fault as usize]
    }
}
