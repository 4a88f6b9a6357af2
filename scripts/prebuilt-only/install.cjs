#!/usr/bin/env node
// A no-op replacement for the command that the storage engines run in their install scripts. If a prebuilt binary fails to load, the real
// command spends 15 minutes compiling the engine, whereas Myelin falls back to another engine. See docs/adr/0002-native-bindings.md.
