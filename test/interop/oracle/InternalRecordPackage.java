package org.apache.kafka.common.record.internal;

/** Newer releases keep the record classes in this package. Declaring it lets KafkaOracle import it with older releases too. */
final class InternalRecordPackage { }
