import { expect, it } from 'vitest'
import { ERROR_CODES } from '../../../src/base/error-codes.ts'
import { RESOURCE_TYPES } from '../../../src/kafka/internal-topics/metadata/metadata-state.ts'
import { BROKER_ALTERATIONS } from '../../support/kafka/broker-alterations.ts'
import { callJson } from '../../support/protocol/json-requests.ts'
import { connected, served } from '../../support/server/served.ts'

it('a single node refuses the settings that a broker of Kafka refuses', async () => {
  const client = await connected(await served())
  const long = [0, 'log.retention.ms', 'x'.repeat(0x7fff), 'INVALID_REQUEST'] as const
  for (const [configOperation, name, value, error] of [...BROKER_ALTERATIONS, long]) {
    if (error === 'NONE') continue
    const configs = [{ name, configOperation, value }]
    const resources = [{ resourceType: RESOURCE_TYPES.broker, resourceName: '', configs }]
    const answer = await callJson(client, 'IncrementalAlterConfigs', 1, { resources })
    expect(answer, name).toMatchObject({ responses: [{ errorCode: ERROR_CODES[error] }] })
  }
})
