import { describe, expect, it } from 'vitest'
import type { MetadataImage } from '../../../../src/kafka/internal-topics/metadata/image.ts'
import { shareGroupSettings } from '../../../../src/server/groups/share/settings.ts'
import { brokerConfigOf } from '../../../../src/server/start/common.ts'

function settingsWith(own: Record<string, string>, brokerConfig: Record<string, string> = {}) {
  const groupConfigs = new Map([['jobs', new Map(Object.entries(own))]])
  const image = { groupConfigs } as unknown as MetadataImage
  return shareGroupSettings(brokerConfigOf({ brokerConfig }), () => image)
}

describe('the settings of a share group', () => {
  it("are the broker's, unless the group has its own", () => {
    const settings = settingsWith(
      {
        'share.delivery.count.limit': ' 3',
        'share.isolation.level': 'read_committed',
        'share.renew.acknowledge.enable': 'FALSE',
        'share.auto.offset.reset': 'by_duration:P1DT2H3M4.5S',
      },
      { 'group.share.record.lock.duration.ms': '20000' },
    )
    expect(settings('other')).toEqual({
      sessionTimeoutMs: 45_000,
      heartbeatIntervalMs: 5000,
      recordLockDurationMs: 20_000,
      deliveryCountLimit: 5,
      maxRecordLocks: 2000,
      isRenewEnabled: true,
      isolation: 'read_uncommitted',
      autoOffsetReset: 'latest',
    })
    expect(settings('jobs')).toEqual({
      ...settings('other'),
      deliveryCountLimit: 3,
      isRenewEnabled: false,
      isolation: 'read_committed',
      autoOffsetReset: { durationMs: 93_784_500 },
    })
  })

  it("are capped by the broker's bounds", () => {
    const own = { 'share.record.lock.duration.ms': '1000', 'share.delivery.count.limit': '20' }
    expect(settingsWith(own)('jobs')).toMatchObject({
      recordLockDurationMs: 15_000,
      deliveryCountLimit: 10,
    })
  })

  it.each([
    [{ 'group.share.max.size': '1001' }, 'no more than 1000'],
    [
      { 'group.share.record.lock.duration.ms': '1000' },
      'group.share.record.lock.duration.ms (1000) must be greater than or equal to group.share.min.record.lock.duration.ms (15000)',
    ],
    [{ 'group.share.session.timeout.ms': '60001' }, 'group.share.max.session.timeout.ms (60000)'],
    [{ 'group.share.max.share.sessions': '10' }, 'group.share.max.size (200)'],
    [
      { 'group.share.session.timeout.ms': '5000', 'group.share.min.session.timeout.ms': '1' },
      'must be less than group.share.session.timeout.ms',
    ],
  ])('keep a broker with %o from starting, as in Kafka', (brokerConfig, message) => {
    expect(() => brokerConfigOf({ brokerConfig })).toThrow(message)
  })
})
