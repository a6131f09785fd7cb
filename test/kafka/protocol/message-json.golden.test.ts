import { readFileSync } from 'node:fs'
import { describe, expect, it } from 'vitest'
import { messageToJson } from '../../../src/kafka/protocol/message-json.ts'
import { CLIENT_QUOTA_RECORD } from '../../../src/kafka/protocol/messages/client-quota-record.ts'
import { ProtocolReader } from '../../../src/kafka/protocol/reader.ts'
import { parseJsonExact } from '../../../src/render/json.ts'
import { GOLDEN_FILE, isRecord } from '../../support/protocol/golden.ts'
import { protocolMessages } from '../../support/protocol/messages.ts'

const messages = await protocolMessages()
const lines = readFileSync(GOLDEN_FILE, 'utf8').trimEnd().split('\n')

describe('records as JSON', () => {
  it('are what the converters of Kafka print', () => {
    let count = 0
    for (const line of lines) {
      const [name, version, base64] = parseJsonExact(line) as [string, number, string]
      const message = messages.get(name)
      if (message === undefined || !isRecord(message)) continue
      const value = message.read(new ProtocolReader(Buffer.from(base64, 'base64')), version)
      const json = messageToJson(message, value, version)
      expect(`["${name}",${version},"${base64}",${json}]`).toBe(line)
      count++
    }
    expect(count).toBeGreaterThan(100)
  })

  // Double.toString and Jackson of a JDK 17
  it.each([
    [5, '5.0'],
    [0.25, '0.25'],
    [9_999_999, '9999999.0'],
    [10_000_000, '1.0E7'],
    [1_234_567_890.5, '1.2345678905E9'],
    [0.001, '0.001'],
    [0.0001, '1.0E-4'],
    [0, '0.0'],
  ])('the float %d is %s', (value, text) => {
    const quota = { entity: [], key: 'k', value, remove: false }
    expect(messageToJson(CLIENT_QUOTA_RECORD, quota, 0)).toContain(`"value":${text},`)
  })

  it('text is escaped as Jackson does', () => {
    const quota = { entity: [], key: 'a"\\\n\u001f\u007fé\u2028', value: 1, remove: false }
    expect(messageToJson(CLIENT_QUOTA_RECORD, quota, 0)).toContain(
      '"key":"a\\"\\\\\\n\\u001F\u007fé\u2028"',
    )
  })
})
