using System.Collections.Concurrent;
using Google.Protobuf;
using Microsoft.AspNetCore.Builder;
using Microsoft.AspNetCore.Http;

namespace Hyperspace.Tests.Telemetry;

/// <summary>A span received by the test collector.</summary>
/// <param name="Service">The resource's <c>service.name</c>.</param>
/// <param name="Instance">The resource's <c>service.instance.id</c>.</param>
internal sealed record CollectedSpan(
    string Service,
    string Instance,
    string TraceId,
    string SpanId,
    string ParentId,
    string Name,
    IReadOnlyDictionary<string, string> Attributes
);

/// <summary>
/// A test collector that accepts OTLP exports over http/protobuf and parses the parts of opentelemetry-proto 1.x that the tests check. Other requests are
/// rejected, so a wrong path or content type fails the test.
/// </summary>
internal sealed class OtlpCollector : IAsyncDisposable
{
    private WebApplication _app = null!;

    private OtlpCollector() { }

    public ConcurrentQueue<CollectedSpan> Spans { get; } = new();

    public ConcurrentQueue<string> Metrics { get; } = new();

    public ConcurrentQueue<string> Logs { get; } = new();

    /// <summary>The <c>Authorization</c> header of each request.</summary>
    public ConcurrentQueue<string> Authorizations { get; } = new();

    public Uri Url => new(_app.Urls.First());

    public static async Task<OtlpCollector> StartAsync()
    {
        var collector = new OtlpCollector();
        collector._app = await LoopbackSite.StartAsync(app => app.MapPost("/v1/{signal}", collector.HandleExportAsync));
        return collector;
    }

    public async ValueTask DisposeAsync() => await _app.DisposeAsync();

    private async Task<IResult> HandleExportAsync(HttpRequest request, string signal)
    {
        if (request.ContentType != "application/x-protobuf")
        {
            return Results.StatusCode(StatusCodes.Status415UnsupportedMediaType);
        }

        Authorizations.Enqueue(request.Headers.Authorization.ToString());
        using var body = new MemoryStream();
        await request.Body.CopyToAsync(body);
        foreach (var ofResource in new WireMessage(body.ToArray()).Messages(1))
        {
            var resource = ofResource.Messages(1).Single().Attributes(1);
            foreach (var scope in ofResource.Messages(2))
            {
                foreach (var entry in scope.Messages(2))
                {
                    Collect(signal, resource, entry);
                }
            }
        }

        // An empty response means that the whole export was accepted.
        return Results.Bytes([], "application/x-protobuf");
    }

    private void Collect(string signal, IReadOnlyDictionary<string, string> resource, WireMessage entry)
    {
        switch (signal)
        {
            case "traces":
                Spans.Enqueue(
                    new CollectedSpan(
                        resource["service.name"],
                        resource["service.instance.id"],
                        entry.Hex(1),
                        entry.Hex(2),
                        entry.Hex(4),
                        entry.Text(5),
                        entry.Attributes(9)
                    )
                );
                break;
            case "metrics":
                Metrics.Enqueue(entry.Text(1));
                break;
            case "logs":
                Logs.Enqueue(entry.Messages(5).Single().Text(1));
                break;
            default:
                throw new InvalidOperationException($"Unknown OTLP signal '{signal}'.");
        }
    }
}

/// <summary>The fields of a protobuf message, indexed by field number.</summary>
internal sealed class WireMessage
{
    private readonly ILookup<int, ByteString> _fields;

    public WireMessage(byte[] bytes)
    {
        var fields = new List<(int Number, ByteString Value)>();
        using var input = new CodedInputStream(bytes);
        while (input.ReadTag() is var tag and not 0)
        {
            if (WireFormat.GetTagWireType(tag) == WireFormat.WireType.LengthDelimited)
            {
                fields.Add((WireFormat.GetTagFieldNumber(tag), input.ReadBytes()));
            }
            else
            {
                input.SkipLastField();
            }
        }

        _fields = fields.ToLookup(f => f.Number, f => f.Value);
    }

    public IEnumerable<WireMessage> Messages(int field) => _fields[field].Select(value => new WireMessage(value.ToByteArray()));

    public string Text(int field) => _fields[field].SingleOrDefault(ByteString.Empty).ToStringUtf8();

    public string Hex(int field) => Convert.ToHexStringLower(_fields[field].SingleOrDefault(ByteString.Empty).Span);

    /// <summary>Returns the key-value pairs in a field, reading each value as a string (<c>AnyValue.string_value</c>).</summary>
    public IReadOnlyDictionary<string, string> Attributes(int field) =>
        Messages(field).ToDictionary(pair => pair.Text(1), pair => pair.Messages(2).Single().Text(1), StringComparer.Ordinal);
}
