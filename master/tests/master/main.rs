//! The master from outside: its program, and its services and pages in this process.

mod api;
mod browser;
mod browser_acts;
mod browser_attacks;
mod browser_login;
mod daemon;
mod demo;
mod elastic;
mod first_moment;
mod harness;
mod history;
mod load;
mod login;
mod numbers;
mod removal;
mod security;
mod services;
mod shown_cluster;
mod small_cluster;
mod traces;
mod unit;
mod web;
mod web_actions;
mod web_live;
