import { CompressionTypes, Partitioners } from 'kafkajs'
import { expect, onTestFinished, test, vi } from 'vitest'
import { loadCodecLibrary } from '../../../src/records/codec-library.ts'
import { DecompressedOutput } from '../../../src/records/decompressed-output.ts'
import { Log } from '../../../src/storage/index.ts'
import { clusterOf, connectedTo, kafkaOf } from '../../support/kafka/test-cluster.ts'

test('a batch is stored at the retry after the machine of its leader or follower has failed', async () => {
  const cluster = await clusterOf({
    topics: { orders: { config: { 'min.insync.replicas': '3' } } },
  })
  const createPartitioner = Partitioners.DefaultPartitioner
  const producer = await connectedTo(kafkaOf(cluster).producer({ createPartitioner }))
  onTestFinished(() => void vi.restoreAllMocks())
  const unpack = vi
    .spyOn(DecompressedOutput.prototype, 'add')
    .mockImplementationOnce(() => void loadCodecLibrary('./no-such-codec'))
  const follow = vi.spyOn(Log.prototype, 'appendEachAsFollower').mockImplementationOnce(() => {
    throw new RangeError('Array buffer allocation failed')
  })
  const messages = [{ value: 'a' }]
  const [sent] = await producer.send({
    topic: 'orders',
    messages,
    compression: CompressionTypes.GZIP,
  })
  expect(sent?.baseOffset).toBe('0')
  expect([unpack, follow].map(({ mock }) => mock.results[0]?.type)).toEqual(['throw', 'throw'])
})
