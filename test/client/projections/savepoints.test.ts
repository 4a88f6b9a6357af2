import t from 'tap'
import { COMMON_SETTINGS, settingsIn, withSavepoints } from '../../../src/client/projections/savepoints.js'

const SAVE = 'SAVEPOINT myelin_handler'
const RELEASE = `RELEASE ${SAVE}`
const UNDO = `ROLLBACK TO ${SAVE}; ${RELEASE}`

t.test('statements that begin or end a transaction become savepoints', async t => {
  for (const [sql, expected] of Object.entries({
    begin: SAVE,
    'START TRANSACTION ISOLATION LEVEL READ COMMITTED, READ WRITE;': `${SAVE};`,
    '/* traced */ Commit\n work -- done': RELEASE,
    "/* a /* b */ it's */ COMMIT -- '": RELEASE,
    'BEGIN; COMMIT; ROLLBACK': `${SAVE};${RELEASE};`,
    END: RELEASE,
    abort: UNDO,
    "BEGIN; UPDATE t SET a = ';'; ROLLBACK": `${SAVE}; UPDATE t SET a = ';';${UNDO}`,
    "SELECT '\\'; COMMIT": `SELECT '\\';${RELEASE}`,
    'SELECT a$b$; COMMIT; SELECT a$b$': `SELECT a$b$;${RELEASE}; SELECT a$b$`
  }))
    t.equal(withSavepoints(sql, 'none').text, expected)
})

t.test('the same words elsewhere are left alone', async t => {
  for (const sql of [
    "SELECT 'it''s; commit', \"; commit\", E'\\'; commit' -- ; commit",
    'SELECT 1 /* /* */ ; COMMIT */',
    'SELECT CASE WHEN $1 THEN $2 END',
    'DO $$ BEGIN PERFORM 1; END $$',
    'DO $a$ BEGIN PERFORM $$; END$$; END $a$',
    'CREATE FUNCTION f() RETURNS int BEGIN ATOMIC SELECT 1; END',
    'SAVEPOINT mine; ROLLBACK WORK TO mine',
    'PREPARE plan AS SELECT 1'
  ])
    t.equal(withSavepoints(sql, 'none').text, sql)
})

t.test('what a savepoint cannot do is refused', async t => {
  for (const sql of ['BEGIN ISOLATION LEVEL SERIALIZABLE', 'COMMIT AND CHAIN', "PREPARE TRANSACTION 'x'"])
    t.throws(() => withSavepoints(sql, 'none'), /A handler cannot run/)
})

t.test('settings are found however they are named, but not in an UPDATE', async t => {
  for (const sql of [
    '/* traced */ SET LOCAL App.Tenant = 1',
    'BEGIN; SET SESSION "app"."tenant" TO 1',
    'RESET app.tenant',
    "SELECT set_config( 'app.tenant', $1, true)",
    'SELECT pg_catalog.set_config($2, $1, true)'
  ])
    t.strictSame(settingsIn(sql, ['a', 'app.tenant']), [...COMMON_SETTINGS, 'app.tenant'], sql)
  t.strictSame(settingsIn("UPDATE t\nSET a = '; SET b'", []), [])
})
