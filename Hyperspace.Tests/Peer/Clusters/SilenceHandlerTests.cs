using System.IO.Pipelines;
using Hyperspace.Client.Transport;
using Microsoft.Extensions.Time.Testing;

namespace Hyperspace.Tests.Clusters;

/// <summary>Tests, in virtual time, when the C# client counts a remote peer as silent.</summary>
public sealed class SilenceHandlerTests : IDisposable
{
    private readonly FakeTimeProvider _time = new();
    private readonly Pipe _body = new(new(readerScheduler: PipeScheduler.Inline, useSynchronizationContext: false));
    private readonly Peer _peer = new();
    private readonly HttpMessageInvoker _http;
    private readonly HttpRequestMessage _request = new(HttpMethod.Post, "https://peer.example/rpc");

    public SilenceHandlerTests() => _http = new(new SilenceHandler(_peer, _time));

    [Theory]
    [InlineData(0, 40)]
    [InlineData(409_600, 140)]
    public async Task Request_without_headers_is_unanswered_after_the_time_that_its_body_needs(int bytes, int seconds)
    {
        _request.Content = new ByteArrayContent(new byte[bytes]);
        var sending = _http.SendAsync(_request, default);
        _time.Advance(TimeSpan.FromSeconds(seconds - 1));
        Assert.False(_peer.Token.IsCancellationRequested);
        _time.Advance(TimeSpan.FromSeconds(1));
        Assert.Equal(AttemptFailure.Unanswered, (await Assert.ThrowsAsync<NoResponseException>(() => sending.WaitAsync(HangGuard.Timeout))).Failure);
    }

    [Fact]
    public async Task Response_is_lost_only_when_its_heartbeats_stop_while_it_is_read()
    {
        _peer.Response.SetResult(new() { Content = new StreamContent(_body.Reader.AsStream()) });
        using var response = await _http.SendAsync(_request, default);
        var (body, buffer) = (await response.Content.ReadAsStreamAsync(), new byte[1]);
        for (var beat = 0; beat < 3; beat++)
        {
            // The consumer is slow, and so is the peer.
            _time.Advance(TimeSpan.FromMinutes(5));
            var reading = body.ReadAsync(buffer);
            _time.Advance(SilenceHandler.MaxSilence - TimeSpan.FromSeconds(1));
            await _body.Writer.WriteAsync(" "u8.ToArray());
            Assert.Equal(1, await reading);
        }

        var silent = body.ReadAsync(buffer).AsTask();
        _time.Advance(SilenceHandler.MaxSilence);
        await Assert.ThrowsAsync<IOException>(() => silent.WaitAsync(HangGuard.Timeout));
    }

    public void Dispose()
    {
        _http.Dispose();
        _request.Dispose();
        _peer.Dispose();
    }

    private sealed class Peer : HttpMessageHandler
    {
        public TaskCompletionSource<HttpResponseMessage> Response { get; } = new();

        public CancellationToken Token { get; private set; }

        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            Token = cancellationToken;
            return Response.Task.WaitAsync(cancellationToken);
        }
    }
}
