#!/usr/bin/env node
// The install script of three storage engines runs this command, which does nothing. The real one compiles an engine for a quarter of an
// hour if its prebuilt file does not load; Myelin uses another engine then. See docs/adr/0002-native-bindings.md.
