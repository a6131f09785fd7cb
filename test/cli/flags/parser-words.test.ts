import { join } from 'node:path'
import { expect, test } from 'vitest'
import { parserWords } from '../../../src/cli/flags/parser-words.ts'
import Append from '../../../src/commands/append.ts'
import BenchWrite from '../../../src/commands/bench/write.ts'
import Dump from '../../../src/commands/dump.ts'
import Erase from '../../../src/commands/erase.ts'
import Export from '../../../src/commands/export.ts'
import Groups from '../../../src/commands/groups.ts'
import Mirror from '../../../src/commands/mirror.ts'
import Read from '../../../src/commands/read.ts'
import Report from '../../../src/commands/report.ts'
import Serve from '../../../src/commands/serve.ts'
import Truncate from '../../../src/commands/truncate.ts'
import Verify from '../../../src/commands/verify.ts'
import { FIXTURES } from '../../support/fixtures.ts'
import { runCommand, shellWords } from '../../support/run-command.ts'
import { served } from '../../support/server/served.ts'

const ROOT = join(FIXTURES, 'broker-4.1.0')
const KEYED = join(ROOT, 'keyed-0')
const LOG = join(KEYED, '00000000000000000000.log')

function argvOf(line: string): string[] {
  const paths: Record<string, string> = { ROOT, KEYED, LOG }
  return shellWords(line).map((word) => paths[word] ?? word)
}

test.each([
  [Read, 'ROOT -C -t keyed -p 1 -c 2 -e -q', 'ROOT --topic keyed --partition 1 -n 2'],
  [Read, 'ROOT -Ceq -tkeyed -p1 -c2', 'ROOT --topic keyed --partition 1 -n 2'],
  [Read, 'KEYED --from-beginning --max-messages=3', 'KEYED -n 3'],
  [Read, 'KEYED -o beginning -n 3', 'KEYED -n 3'],
  [Read, 'ROOT -t keyed --from-offset 5 --limit 2', 'ROOT -t keyed --offset 5 --max-messages 2'],
  [Read, 'KEYED -o -2', 'KEYED --last 2'],
  [Read, 'KEYED -o 5 -n 1', 'KEYED --offset 5 -n 1'],
  [Read, 'KEYED -o s@1767225600044 -n 1', 'KEYED --timestamp 1767225600044 -n 1'],
  [Read, 'KEYED --json -n 1', 'KEYED --format ndjson -n 1'],
  [Read, 'KEYED -J -n 1', 'KEYED --format ndjson -n 1'],
  [Read, String.raw`KEYED -f '%k %s\n'`, String.raw`KEYED --template '%k %s\n'`],
  [Read, '--files LOG --format NDJSON --encoding UTF-8', 'LOG --format ndjson'],
  [
    Read,
    'KEYED --isolation-level READ-COMMITTED --offset EARLIEST',
    'KEYED --isolation read_committed',
  ],
  [Read, 'KEYED --value-decoder HEX', 'KEYED --value-decoder hex'],
  [Export, 'KEYED --format CSV -c 2', 'KEYED --format csv -n 2'],
  [Dump, '--files LOG --print-data-log', 'LOG --print-data-log'],
  [Groups, 'ROOT --describe --all-groups --now 2026-11-21', 'ROOT --now 2026-11-21'],
])('%#: a line as people type it does what ours does', async (command, theirs, ours) => {
  const expected = await runCommand(command, argvOf(ours))
  expect(expected.stdout).not.toBe('')
  const { stdout, stderr, exitStatus } = await runCommand(command, argvOf(theirs))
  expect([stdout, exitStatus]).toEqual([expected.stdout, 0])
  // other-tools.test.ts has the notes that compare with the other tool.
  expect(stderr.replaceAll(/^Note: .*(kcat|kafka-dump-log).*\n/gm, '')).toBe(expected.stderr)
})

test('-c counts the records of all partitions together, as in kcat', async () => {
  const lines = async (command: typeof Read | typeof Export, more: string) =>
    (await runCommand(command, argvOf(`ROOT -t keyed -c 5 -n 2 ${more}`))).stdout.trim().split('\n')
  expect(await lines(Read, '-J')).toHaveLength(5)
  expect(await lines(Export, '')).toHaveLength(5)
  expect(await lines(Read, '--count')).toEqual(['5'])
})

test("kcat's lines for a producer and a consumer work against a broker", async () => {
  const { address } = await served({ topics: { orders: {} } })
  const topic = `-b 127.0.0.1:${address.port} -t orders`
  const sent = await runCommand(Append, argvOf(`-P ${topic} -K : -H a=b -z GZIP`), {
    stdin: 'k:v\n',
  })
  expect(sent.exitStatus).toBe(0)
  const { stdout } = await runCommand(Read, argvOf(`-C ${topic} -o beginning -e -f '%k %s %h'`))
  expect(stdout).toBe('k v a=b')
})

test.each([
  ['read', Read, '-f KEYED', '-f KEYED'],
  ['read', Read, '--key -t --template -J', '--key -t --template -J'],
  ['read', Read, '-- -t --json', '-- -t --json'],
  ['read', Read, '--key NDJSON --format xml', '--key NDJSON --format xml'],
  ['read', Read, '-b a:1, b:2 x', '--bootstrap-server=a:1,b:2 x'],
  ['read', Read, "--files 'a.log, b.log'", 'a.log b.log'],
  ['truncate', Truncate, '--epoch 2', '--to-epoch=2'],
  ['report', Report, '-o a.html', '--html=a.html'],
  ['serve', Serve, '--port 0 -- app --port 1', '--listen=127.0.0.1:0 -- app --port 1'],
  ['erase', Erase, '--from-offset 2', '--from-offset 2'],
  ['export', Export, '-o beginning', '--output beginning'],
  ['groups', Groups, '--topic a:0,3,b,c:1', '--topic a:0,3 --topic b --topic c:1'],
  ['mirror', Mirror, "--topic 'a, b' --topic c{1,2}", '--topic a --topic b --topic c{1,2}'],
  ['bench:write', BenchWrite, "--compression 'GZIP, lz4'", '--compression gzip,lz4'],
])('%s: line %#  becomes the words that the parser needs', (id, { flags }, typed, words) => {
  expect(parserWords(shellWords(typed), { id, flags })).toEqual(shellWords(words))
})

test.each([
  [Read, 'KEYED --property print.key=true', '--template'],
  [Read, 'KEYED -G billing', 'joins no group'],
  [Read, 'KEYED -X security.protocol=ssl', '--tls-ca'],
  [Append, 'KEYED --property parse.key=true', '-K TEXT'],
  [Export, "KEYED -f '%s'", '--format'],
  [Dump, 'LOG -b ADDRESS', 'kafkats mirror'],
  [Dump, '--bootstrap-server=ADDRESS', 'kafkats mirror'],
  [Dump, 'LOG --index-sanity-check', 'dump-index --check'],
  [Read, 'KEYED --head 3', '--max-records N'],
  [Export, 'KEYED --head=3', '--max-records N'],
  [Dump, 'LOG --limit 3', '--max-bytes'],
  [Read, 'KEYED --since 1h', '--timestamp TIME'],
  [Read, 'KEYED --until 1h', '--until-timestamp TIME'],
  [Truncate, 'absent-0 --leader-epoch 2', '--to-epoch N'],
  [Append, 'KEYED --epoch 2', '--leader-epoch N'],
  [Read, 'KEYED --epoch 2', 'kafkats epochs'],
  [Read, 'KEYED --format json', '--format ndjson'],
  [Dump, 'LOG --format=JSONL', '--format ndjson'],
  [Verify, 'KEYED --format json', '--json prints'],
  [Groups, 'ROOT --format json', '--json prints'],
  [BenchWrite, '--format json', '--json prints'],
  [Append, 'KEYED --format json', '--input names'],
  [Verify, 'KEYED --jsno', 'did you mean --json?'],
])('%#: a flag that has no equal here gets a hint that names ours', async (command, line, hint) => {
  const { stderr, exitStatus } = await runCommand(command, argvOf(line))
  expect(stderr.split('Hint: ')[1]).toContain(hint)
  expect(exitStatus).toBe(2)
})
