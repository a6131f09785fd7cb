import { execFileSync } from 'node:child_process'
import { join } from 'node:path'
import { FIXTURES } from '../fixtures.ts'
import { temporaryDir } from './temporary.ts'

/** A new directory with the contents of an archive below `fixtures`, such as `directories/jbod`. */
export function unpackedFixture(name: string): string {
  const dir = temporaryDir()
  execFileSync('tar', ['-xzf', join(FIXTURES, `${name}.tar.gz`), '-C', dir])
  return dir
}

/**
 * The two log directories of a single Kafka 4.1 node. The first has the metadata log, `orders-0`, `orders-2`, `prices-1` and
 * `__consumer_offsets-0`, the second `orders-1`, `orders-3`, `prices-0` and `__consumer_offsets-1`. Each partition of a user's topic has ten records.
 */
export function jbodNode(name: 'jbod' | 'replaced-disk' = 'jbod'): {
  top: string
  first: string
  second: string
} {
  const top = unpackedFixture(`directories/${name}`)
  return { top, first: join(top, 'data-0/kafka-log1'), second: join(top, 'data-1/kafka-log1') }
}
