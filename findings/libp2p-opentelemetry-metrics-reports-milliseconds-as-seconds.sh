#!/usr/bin/env bash
# @libp2p/opentelemetry-metrics 2.0.29 (npm) reports a duration of 0.3 seconds as 300, while @libp2p/prometheus-metrics
#   5.0.31 (npm) reports 0.3.
# Expected: Both implementations of js-libp2p's Metrics interface report the same value for the same metric, so
#   dashboards and alerts work with either.
# Actual: The OpenTelemetry timers record milliseconds and declare no unit, even for metrics whose names end in
#   _seconds.
# Source: timer() in metric-group.ts records a difference of Date.now() values, and @libp2p/interface specifies no unit.
#   @libp2p/kad-dht 16.4.5 measures …_operation_time_seconds in the same way as this script.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts libp2p@3.3.11 @libp2p/{opentelemetry-metrics@2.0.29,prometheus-metrics@5.0.31} prom-client@15.1.3 @opentelemetry/{api@1.9.1,sdk-metrics@2.12.2}
cat > try.mjs <<'JS'
import { setTimeout } from 'node:timers/promises';
import { openTelemetryMetrics } from '@libp2p/opentelemetry-metrics';
import { prometheusMetrics } from '@libp2p/prometheus-metrics';
import api from '@opentelemetry/api';
import { MeterProvider, MetricReader } from '@opentelemetry/sdk-metrics';
import { createLibp2p } from 'libp2p';
import { register } from 'prom-client';
const reader = new (class extends MetricReader {})();
api.metrics.setGlobalMeterProvider(new MeterProvider({ readers: [reader] }));
const name = 'operation_time_seconds';
for (const metrics of [prometheusMetrics(), openTelemetryMetrics()]) {
  const node = await createLibp2p({ metrics, start: false });
  const stop = node.metrics.registerMetricGroup(name, { label: 'operation' }).timer('FIND_PEER');
  await setTimeout(300);
  stop();
}
const about = value => [0.3, 300].find(near => value > near / 2 && value < near * 10) ?? value;
console.log('Prometheus: about', about((await register.getSingleMetric(name).get()).values[0].value));
const found = (await reader.collect()).resourceMetrics.scopeMetrics.flatMap(scope => scope.metrics).find(metric => metric.descriptor.name === name);
console.log(`OpenTelemetry: about ${about(found.dataPoints[0].value)}, unit "${found.descriptor.unit}"`);
JS
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
Prometheus: about 0.3
OpenTelemetry: about 300, unit ""
SEEN
