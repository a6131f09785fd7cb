import { Flags } from '@oclif/core'
import { DECODER_CHOICES } from '../../sources/read/decoder-choice.ts'

/** `--decoder`, for records of internal topics. */
export const decoderFlag = Flags.option({
  summary: "Decode the records of an internal topic; auto chooses by the topic's name.",
  options: DECODER_CHOICES,
  helpGroup: 'FORMAT',
  default: 'auto' as const,
})()
