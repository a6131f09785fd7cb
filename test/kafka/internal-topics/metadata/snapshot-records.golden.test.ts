import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { describe, expect, it } from 'vitest'
import { walkMetadataFile } from '../../../../src/kafka/internal-topics/metadata/walk-metadata-file.ts'
import {
  METADATA_DIR_NAME,
  readMetadataLog,
} from '../../../../src/kafka/internal-topics/metadata/metadata-log.ts'
import { MetadataReplay } from '../../../../src/kafka/internal-topics/metadata/replay.ts'
import type { MetadataState } from '../../../../src/kafka/internal-topics/metadata/metadata-state.ts'
import { diskFileSystem } from '../../../../src/storage/index.ts'
import { FIXTURES } from '../../../support/fixtures.ts'
import { metadataLines, orderedMetadata } from '../../../support/metadata-lines.ts'

const QUORUM = join(FIXTURES, 'quorum')
const CHANGES = join(QUORUM, 'changes', METADATA_DIR_NAME)

function replayed(name: string, before = Infinity): MetadataState {
  const replay = new MetadataReplay()
  const end = walkMetadataFile(diskFileSystem, join(CHANGES, name), 0n, (batch) => {
    if (batch.lastOffset < before) replay.add(batch)
  })
  expect(end.fault).toBe(undefined)
  return replay.state
}

describe('metadata that real controllers wrote', () => {
  it.each(['changes', 'access', '4.4.0'])('%s is what Kafka makes of it', (name) => {
    const logDir = join(QUORUM, name)
    const state = readMetadataLog(diskFileSystem, logDir)?.state
    const theirs = readFileSync(join(logDir, 'image.ndjson'), 'utf8').trim().split('\n')
    expect(orderedMetadata(state === undefined ? [] : metadataLines(state))).toEqual(
      orderedMetadata(theirs),
    )
  })

  const snapshots = readdirSync(CHANGES).filter((name) => name.endsWith('.checkpoint'))
  it.each(snapshots)('the log up to %s is what the controller put into it', (name) => {
    const log = replayed('00000000000000000000.log', Number(name.slice(0, 20)))
    expect(orderedMetadata(metadataLines(log))).toEqual(
      orderedMetadata(metadataLines(replayed(name))),
    )
  })
})
