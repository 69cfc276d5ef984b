//! Tests of whole players. The rules have their tables in their own files.

mod steps;
