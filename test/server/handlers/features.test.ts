import { expect, it, onTestFinished } from 'vitest'
import { startBroker } from '../../../src/server/index.ts'
import { callJson, type JsonObject } from '../../support/protocol/json-requests.ts'
import { copyFixture } from '../../support/fixtures.ts'
import { RawClient } from '../../support/server/raw-client.ts'

const SOFTWARE = { clientSoftwareName: 'raw', clientSoftwareVersion: '1', nodeId: -1 }

it('names all finalized features of the log, and a greater epoch after each change', async () => {
  const broker = await startBroker({
    dir: copyFixture('releases/4.2.1'),
    acceptLoss: true,
    port: 0,
  })
  onTestFinished(() => broker.close())
  const client = await RawClient.connect(broker.address.port)
  onTestFinished(() => client.close())
  const features = async (): Promise<readonly [levels: JsonObject, epoch: number]> => {
    const answer = await callJson(client, 'ApiVersions', 4, SOFTWARE)
    const found = answer['finalizedFeatures'] as { name: string; maxVersionLevel: number }[]
    const levels = Object.fromEntries(
      found.map(({ name, maxVersionLevel }) => [name, maxVersionLevel]),
    )
    return [levels, Number(answer['finalizedFeaturesEpoch'])]
  }
  const [before, epoch] = await features()
  // A control record names it, not a record of a feature.
  expect(before).toMatchObject({ 'kraft.version': 1, 'metadata.version': 29, 'group.version': 1 })
  const off = {
    feature: 'group.version',
    maxVersionLevel: 0,
    upgradeType: 2,
    allowDowngrade: false,
  }
  const request = { timeoutMs: 1000, featureUpdates: [off], validateOnly: false }
  expect(await callJson(client, 'UpdateFeatures', 1, request)).toMatchObject({ errorCode: 0 })
  const [after, later] = await features()
  expect(after).not.toHaveProperty(['group.version'])
  // Clients keep the features of the greatest epoch that they have seen.
  expect(later).toBeGreaterThan(epoch)
})
