import { mkdirSync, writeFileSync } from 'node:fs'
import { dirname } from 'node:path'
import { KafkaOracle } from '../../test/support/kafka/oracle.ts'
import { GOLDEN_FILE, goldenText } from '../../test/support/protocol/golden.ts'
import { libsDir, PROTOCOL_RELEASE, readSchemas } from './jars.ts'

/** Writes fixtures/protocol/golden.ndjson: `node scripts/protocol/write-golden.ts`. Needs what test:interop needs. */

const kafka = await KafkaOracle.start('ProtocolJson', PROTOCOL_RELEASE)
try {
  const text = await goldenText(kafka, readSchemas(libsDir()).selected)
  mkdirSync(dirname(GOLDEN_FILE), { recursive: true })
  writeFileSync(GOLDEN_FILE, text)
  console.log(`${text.split('\n').length - 1} vectors, ${text.length} bytes`)
} finally {
  await kafka.close()
}
