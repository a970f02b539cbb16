//! Rules over logical plans that make queries faster and change no result.
