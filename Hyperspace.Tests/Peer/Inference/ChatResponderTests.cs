using System.Text;
using System.Text.Json;
using System.Text.Json.Nodes;
using System.Threading.Channels;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Endpoints.Inference.Common;
using Hyperspace.Host.Endpoints.Inference.Translation;
using Microsoft.AspNetCore.Http;
using Microsoft.AspNetCore.Http.Features;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Inference;

public sealed class ChatResponderTests : IHttpRequestLifetimeFeature, IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly DefaultHttpContext _context = new();
    private readonly MemoryStream _body = new();
    private readonly Channel<ChatEvent> _events = Channel.CreateBounded<ChatEvent>(16);
    private string? _sentBeforeAbort;

    public ChatResponderTests()
    {
        _context.Response.Body = _body;
        _context.Features.Set<IHttpRequestLifetimeFeature>(this);
    }

    CancellationToken IHttpRequestLifetimeFeature.RequestAborted { get; set; }

    private string Sent => Encoding.UTF8.GetString(_body.ToArray());

    void IHttpRequestLifetimeFeature.Abort() => _sentBeforeAbort = Sent;

    public void Dispose() => _body.Dispose();

    [Theory]
    [InlineData("chat", ": keep-alive")]
    [InlineData("messages", "event: ping")]
    [InlineData("responses", "event: keepalive")]
    public async Task Silent_stream_is_kept_alive_and_a_late_failure_is_flushed_before_the_abort(string api, string keepAlive)
    {
        var streaming = StreamAsync(api);
        _time.Advance(ModelApiLimits.StatusTimeout - TimeSpan.FromSeconds(1));
        Assert.Null(_context.Response.ContentType);
        await AdvanceUntilAsync(() => Sent.Split(keepAlive).Length > 2);

        // The events end without a finish reason.
        _events.Writer.Complete();
        await AdvanceUntilAsync(() => streaming.IsCompleted);
        await streaming;
        Assert.Equal(200, _context.Response.StatusCode);
        Assert.Contains("without a finish reason", _sentBeforeAbort, StringComparison.Ordinal);
    }

    [Fact]
    public async Task Context_overflow_is_a_status_with_the_phrase_that_Claude_Code_detects()
    {
        await StreamAsync("messages", new ChatEvent.Started("m", "seller"), new ChatEvent.Failed(new(400, ModelError.ContextLengthExceeded, "9 > 8")));
        Assert.Equal((400, "prompt is too long: 9 > 8"), (_context.Response.StatusCode, (string?)JsonNode.Parse(Sent)!["error"]!["message"]));
    }

    [Theory]
    [InlineData("messages", "index", "\"input_tokens\":12,")]
    [InlineData("responses", "output_index", "\"input_tokens\":20,")]
    public async Task Interleaved_calls_are_streamed_one_after_another_and_cached_tokens_are_counted_once(string api, string indexField, string usage)
    {
        await StreamAsync(
            api,
            new ChatEvent.Text("Hi"),
            new ChatEvent.ToolCall(0, "a", "f", "{\"a\":"),
            new ChatEvent.ToolCall(1, "b", "g", "{\"b\":"),
            new ChatEvent.ToolCall(0, null, null, "1}"),
            new ChatEvent.ToolCall(1, null, null, "2}"),
            new ChatEvent.Finished("tool_calls", new TokenUsage(20, 8, 5))
        );
        await _context.Response.BodyWriter.FlushAsync();

        var events = Sent.Split('\n').Where(line => line.StartsWith("data: ", StringComparison.Ordinal)).Select(line => JsonNode.Parse(line[6..])!);
        var blocks = events.Where(e => e[indexField] is not null).ToList();
        var indexes = blocks.ConvertAll(e => (int)e[indexField]!);
        Assert.Equal(indexes.Order(), indexes);
        Assert.Equal(["Hi", """{"a":1}""", """{"b":2}"""], blocks.GroupBy(e => (int)e[indexField]!, GetDelta).Select(deltas => string.Concat(deltas)));
        Assert.Contains(usage, Sent, StringComparison.Ordinal);

        static string? GetDelta(JsonNode e) => (string?)(e["delta"] is JsonObject delta ? delta["text"] ?? delta["partial_json"] : e["delta"]);
    }

    private Task AdvanceUntilAsync(Func<bool> condition) =>
        Eventually.TrueAsync(() =>
        {
            _time.Advance(ModelApiLimits.KeepAliveInterval);
            return Task.FromResult(condition());
        });

    private Task StreamAsync(string api, params ChatEvent[] events)
    {
        Assert.All(events, chatEvent => Assert.True(_events.Writer.TryWrite(chatEvent)));
        var request = ResponsesTranslator.Translate(JsonElement.Parse("""{ "model": "m", "input": "Hi" }"""), _ => null);
        ChatEncoder encoder = api switch
        {
            "chat" => new ChatCompletionsEncoder("m", "1", default, includeUsage: true),
            "messages" => new MessagesEncoder("m", "1"),
            _ => new ResponsesEncoder(request, "1", default, (_, _) => { }),
        };
        return new ChatResponder(_context, encoder, _time).StreamAsync(_events.Reader.ReadAllAsync(), CancellationToken.None);
    }
}
