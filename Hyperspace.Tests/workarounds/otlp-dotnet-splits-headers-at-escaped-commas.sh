#!/usr/bin/env bash
# OpenTelemetry.Exporter.OpenTelemetryProtocol 1.20.1 (NuGet) cannot read a header value that contains a comma from
#   OTEL_EXPORTER_OTLP_HEADERS, even if the comma is escaped.
# Expected: The same variable works for every SDK on a machine. @opentelemetry/exporter-trace-otlp-proto 0.223.3 (npm)
#   sends the value intact.
# Actual: Building the provider throws. If the value is a list of key=value pairs, the second pair becomes a separate
#   header instead.
# Source: The OpenTelemetry specification (protocol/exporter.md) requires the W3C Baggage format.
#   OtlpExporterOptionsExtensions.GetHeaders unescapes the whole variable before splitting it.
set -euo pipefail
dir=$(mktemp -d); trap 'rm -rf "$dir"' EXIT; cd "$dir"
npm install --silent --no-audit --no-fund --ignore-scripts @opentelemetry/{api@1.9.1,sdk-trace-base@2.12.2,exporter-trace-otlp-proto@0.223.3}
cat > send.cs <<'CS'
#:package OpenTelemetry.Exporter.OpenTelemetryProtocol@1.20.1
#:property PublishAot=false
using OpenTelemetry.Trace;
try
{
    using var provider = OpenTelemetry.Sdk.CreateTracerProviderBuilder().AddSource("shop").AddOtlpExporter().Build();
    provider.GetTracer("shop").StartSpan("sell").End();
}
catch (ArgumentException error) { Console.Write(error.Message); }
CS
cat > send.mjs <<'JS'
import { BasicTracerProvider, BatchSpanProcessor } from '@opentelemetry/sdk-trace-base';
import { OTLPTraceExporter } from '@opentelemetry/exporter-trace-otlp-proto';
const provider = new BasicTracerProvider({ spanProcessors: [new BatchSpanProcessor(new OTLPTraceExporter())] });
provider.getTracer('shop').startSpan('sell').end();
await provider.shutdown();
JS
cat > try.mjs <<'JS'
import { execFile } from 'node:child_process';
import { once } from 'node:events';
import { createServer } from 'node:http';
import { promisify } from 'node:util';
let heard;
const collector = createServer((request, response) => {
  heard = JSON.stringify(request.headers, ['fields', 'team']);
  request.resume().on('end', () => response.end());
}).listen(0, '127.0.0.1');
await once(collector, 'listening');
process.env.OTEL_EXPORTER_OTLP_PROTOCOL = 'http/protobuf';
process.env.OTEL_EXPORTER_OTLP_ENDPOINT = `http://127.0.0.1:${collector.address().port}`;
for (const list of ['env,team', 'env=test,team=shop']) {
  process.env.OTEL_EXPORTER_OTLP_HEADERS = `fields=${encodeURIComponent(list)}`;
  for (const [program, file] of [['node', 'send.mjs'], ['dotnet', 'out/send.dll']]) {
    heard = undefined;
    const { stdout } = await promisify(execFile)(program, [file]);
    console.log(program, heard ?? stdout);
  }
}
collector.close();
JS
dotnet build send.cs -o out > /dev/null
diff - <(node try.mjs) <<'SEEN' && echo 'Seen again.'
node {"fields":"env,team"}
dotnet Headers provided in an invalid format.
node {"fields":"env=test,team=shop"}
dotnet {"fields":"env=test","team":"shop"}
SEEN
