using System.Text;
using FsCheck;
using FsCheck.Fluent;
using FsCheck.Xunit;
using Hyperspace.Actors.Tools.Runners;

namespace Hyperspace.Tests.Tools;

public class TokenReaderTests
{
    [Fact]
    public async Task Each_event_is_a_token_and_the_done_marker_ends_the_stream() =>
        Assert.Equal(
            ["Hello", " world", "two\nlines", ""],
            await TextsAsync(
                "data: Hello\n\n: a comment\n\nid: 7\ndata:  world\n\nevent: x\ndata: two\ndata: lines\r\n\r\ndata\n\ndata: [DONE]\n\ndata: after\n\n",
                events: true
            )
        );

    [Fact]
    public async Task Incomplete_final_event_is_dropped() => Assert.Equal(["whole"], await TextsAsync("data: whole\n\ndata: half", events: true));

    [Fact]
    public async Task Body_that_is_not_an_event_stream_is_read_line_by_line() => Assert.Equal(["a", "", "b"], await TextsAsync("a\r\n\nb", events: false));

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public async Task Oversized_line_returns_an_error_and_ends_the_stream(bool events)
    {
        var reader = new TokenReader(
            new MemoryStream(Encoding.UTF8.GetBytes("data: ok\n\ndata: " + new string('x', TokenReader.MaxTokenBytes + 1) + "\n\ndata: more\n\n")),
            events
        );
        ToolToken? token;
        do
        {
            token = await reader.ReadAsync(CancellationToken.None);
        } while (token is { Error: null });
        Assert.Contains("a line exceeds", token!.Error, StringComparison.Ordinal);
        Assert.Null(await reader.ReadAsync(CancellationToken.None));
    }

    [Fact]
    public async Task Oversized_multi_line_event_returns_an_error()
    {
        var reader = new TokenReader(
            new MemoryStream(Encoding.UTF8.GetBytes(string.Concat(Enumerable.Repeat("data: " + new string('x', 30_000) + "\n", 3)) + "\n")),
            isEventStream: true
        );
        Assert.StartsWith("TOO_LARGE", (await reader.ReadAsync(CancellationToken.None))!.Error, StringComparison.Ordinal);
    }

    [Property(MaxTest = 200)]
    public Property Tokens_are_the_same_for_any_chunk_size() =>
        Prop.ForAll(Gen.Choose(0, 40).Select(n => (int)n).ListOf(6).ToArbitrary(), Gen.Choose(1, 9).ToArbitrary(), (lengths, chunkSize) =>
        {
            var texts = lengths.Select((length, i) => new string((char)('a' + i), length)).ToList();
            var body = string.Concat(texts.Select(t => $"data: {t}\n\n"));
            Assert.Equal(texts, TextsAsync(new ChunkedStream(Encoding.UTF8.GetBytes(body), chunkSize), events: true).GetAwaiter().GetResult());
        });

    private static Task<List<string>> TextsAsync(string body, bool events) => TextsAsync(new MemoryStream(Encoding.UTF8.GetBytes(body)), events);

    private static async Task<List<string>> TextsAsync(Stream body, bool events)
    {
        var reader = new TokenReader(body, events);
        var texts = new List<string>();
        while (await reader.ReadAsync(CancellationToken.None) is { } token)
        {
            Assert.Null(token.Error);
            texts.Add(token.Text);
        }

        return texts;
    }

    private sealed class ChunkedStream(byte[] body, int chunkSize) : MemoryStream(body)
    {
        public override ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) =>
            base.ReadAsync(buffer[..Math.Min(chunkSize, buffer.Length)], cancellationToken);
    }
}
