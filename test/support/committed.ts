import { Log } from '../../src/storage/index.ts'

export interface CommittedRecord {
  readonly key: string
  readonly value: string
}

/** What a reader of committed records finds in a partition's directory. */
export function committedIn(dir: string): CommittedRecord[] {
  const log = Log.open(dir, { readOnly: true })
  try {
    const found: CommittedRecord[] = []
    for (const batch of log.batches({ isolation: 'read_committed' })) {
      if (batch.isControl) continue
      for (const { key, value } of batch.records()) {
        found.push({ key: key?.toString() ?? '', value: value?.toString() ?? '' })
      }
    }
    return found
  } finally {
    log.close()
  }
}
