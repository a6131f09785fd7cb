import type { Inputs } from './inputs.ts'
import type { Kafka } from './kafka.ts'

/** One run of a whole process. */
export interface Run {
  /** Seconds by the clock. */
  readonly wall: number
  /** Seconds of user and system time, of all threads. */
  readonly CPU: number
  /** The largest resident set. */
  readonly megabytes: number
}

/** What a run of a command works with. */
export interface Workplace {
  readonly inputs: Inputs
  readonly kafka: Kafka
  /** An empty directory for what the run writes. */
  readonly output: string
}

type Words = (place: Workplace) => string[] | Promise<string[]>

/** A command that people type, and the program that does the same work. */
export interface CommandRow {
  readonly id: string
  readonly work: string
  readonly args: Words
  /** The file that both programs get as their stdin. */
  readonly stdin?: (inputs: Inputs) => string
  /** Both programs print into a pipe that is read. Otherwise their output goes nowhere. */
  readonly isPiped?: boolean
  /** The input has so many times the rows, so that workers start. Such a row also measures its serial share. */
  readonly scale?: number
  /** A short command runs so many times in each round. */
  readonly times?: number
  /** So many rounds come first and are not recorded, for a load that Kafka's JVM has not compiled yet. */
  readonly warmUps?: number
  /** Measures something else than the time until a command ends. */
  readonly measure?: (command: readonly string[], place: Workplace) => Promise<Run>
  /** The target also limits the peak memory of kafkats. */
  readonly belowMegabytes?: number
  readonly peer?: {
    readonly name: string
    /** The peer is another command of kafkats. */
    readonly isOwn?: boolean
    /** A peer whose broker works beside it is compared by the clock, the others by CPU time. */
    readonly by: 'wall' | 'CPU'
    /** The target: kafkats takes at most so many times as long. */
    readonly atMost: number
    /** The target allows so much on top of that. */
    readonly plusSeconds?: number
    readonly command: Words
  }
}
