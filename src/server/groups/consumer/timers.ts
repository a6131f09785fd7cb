import { RestartableTimer, type Clock } from '../../scheduling/clock.ts'

/** The time limits of one member; who exceeds one is taken out of the group. */
export class MemberTimers {
  /** Since it was last heard of. */
  readonly session: RestartableTimer
  /** To give partitions back. */
  readonly revocation: RestartableTimer
  /** For a member of the classic protocol: to join again after it was asked to. */
  readonly join: RestartableTimer
  /** For a member of the classic protocol: to ask for its assignment after it has joined. */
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
