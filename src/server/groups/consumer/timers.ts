import { RestartableTimer, type Clock } from '../../scheduling/clock.ts'

/**
 * The timeouts of one member of a consumer group. A member that exceeds any of them is removed from
 * the group.
 */
export class MemberTimers {
  /** The session timeout, which each heartbeat restarts. */
  readonly session: RestartableTimer
  /** The time in which the member must revoke its partitions. */
  readonly revocation: RestartableTimer
  /** The time in which a member of the classic protocol must join again after it was told to. */
  readonly join: RestartableTimer
  /** The time in which a member of the classic protocol must send SyncGroup after it has joined. */
  readonly sync: RestartableTimer

  constructor(clock: Clock) {
    this.session = new RestartableTimer(clock)
    this.revocation = new RestartableTimer(clock)
    this.join = new RestartableTimer(clock)
    this.sync = new RestartableTimer(clock)
  }

  stop(): void {
    this.session.stop()
    this.revocation.stop()
    this.join.stop()
    this.sync.stop()
  }
}
