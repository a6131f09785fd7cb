type Work = () => void

/** The names that the methods of a lane had in an earlier release. A program's own `Clock` is given lanes, and may call them. */
export abstract class FormerLane {
  abstract readonly large: FormerLane
  abstract readonly isPaused: boolean
  abstract admit(work: Work, signal?: AbortSignal): void
  abstract readmit(work: Work): void
  abstract defer(work: Work): void
  abstract canStart(): boolean
  abstract canContinue(): boolean
  abstract pause(): () => void

  /** @deprecated Use `large`. */
  get wide(): this['large'] {
    return this.large
  }

  /** @deprecated Use `isPaused`. */
  get isStopped(): boolean {
    return this.isPaused
  }

  /** @deprecated Use `admit`. */
  enter(work: Work, signal?: AbortSignal): void {
    this.admit(work, signal)
  }

  /** @deprecated Use `readmit`. */
  enterAgain(work: Work): void {
    this.readmit(work)
  }

  /** @deprecated Use `defer`. */
  wait(work: Work): void {
    this.defer(work)
  }

  /** @deprecated Use `canStart`. */
  mayBegin(): boolean {
    return this.canStart()
  }

  /** @deprecated Use `canContinue`. */
  mayGoOn(): boolean {
    return this.canContinue()
  }

  /** @deprecated Use `pause`. */
  stop(): () => void {
    return this.pause()
  }
}
