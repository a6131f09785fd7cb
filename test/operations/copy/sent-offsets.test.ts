import { join } from 'node:path'
import { expect, test } from 'vitest'
import Append from '../../../src/commands/append.ts'
import { walkFeed } from '../../../src/operations/append/sink.ts'
import { mergedFeedOf } from '../../../src/operations/copy/merged-feed.ts'
import { SentOffsets } from '../../../src/operations/copy/sent-offsets.ts'
import { incompleteText } from '../../../src/render/copy-text.ts'
import { Source } from '../../../src/sources/locate/source.ts'
import { partitionSourcesOf } from '../../../src/read/partition-source.ts'
import { diskFileSystem } from '../../../src/storage/index.ts'
import { temporaryDir } from '../../support/dirs/temporary.ts'
import { runCommand } from '../../support/run-command.ts'

test('a source is sent up to its first record that no partition has acknowledged', async () => {
  const logDir = temporaryDir()
  // Each value is the partition that its record goes to.
  for (const [name, stdin] of Object.entries({ 't-0': '0\n1\n0\n0', 't-1': '0\n0' }))
    await runCommand(Append, [join(logDir, name)], { stdin })
  const offsets = new SentOffsets()
  const feed = mergedFeedOf(partitionSourcesOf(new Source(diskFileSystem, [logDir])), {
    skipDamaged: false,
    onNote: (text) => expect.unreachable(text),
    yieldToEventLoop: () => undefined,
    sent: offsets,
  })
  await walkFeed(feed, ({ table, start, end }) => {
    for (let row = start; row < end; row++) offsets.place(Number(String(table.recordAt(row).value)))
  })
  offsets.acknowledge(0, 5)
  const copy = { sent: [...offsets.finish().values()], count: 5, command: 'kafkats copy' }
  expect(incompleteText(copy, 80)).toMatchInlineSnapshot(`
    "Note: the copy is incomplete; its records stay, and the same command would
    append them again
      t-0: sent below offset 1 (1 record)
      t-1: sent to its end (2 records)
    Hint: this sends the rest, and with it 2 later records that other partitions
    have taken already:
    kafkats copy"
  `)
})
