using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Keys;
using Hyperspace.Libp2p.Rpc;
using Hyperspace.Libp2p.Rpc.Wire;

namespace Hyperspace.Tests.Libp2p.Rpc;

/// <summary>Tests hostile attempts to resume a call that is leaving a limited circuit.</summary>
public class MovingCallsTests
{
    private readonly MovingCalls _moves = new();
    private readonly StalledStream _old = new(KeyPair.Generate().PeerId);

    [Fact]
    public async Task Stream_that_resumes_before_the_move_frame_fails_is_released()
    {
        var move = _moves.MoveAsync(_old, 1, CancellationToken.None);
        var resume = _moves.ResumeAsync(new StalledStream(_old.RemotePeer), _old.Token);
        _old.Reset();
        await Assert.ThrowsAsync<IOException>(() => move);
        await resume.WaitAsync(HangGuard.Timeout);
    }

    [Fact]
    public async Task Another_peer_cannot_resume_the_call()
    {
        var move = _moves.MoveAsync(_old, 1, CancellationToken.None);
        await Assert.ThrowsAsync<RpcException>(() => _moves.ResumeAsync(new StalledStream(KeyPair.Generate().PeerId), _old.Token).WaitAsync(HangGuard.Timeout));
        _old.Reset();
        await Assert.ThrowsAsync<IOException>(() => move);
    }

    /// <summary>A stream whose reader sees the token of a move frame, but whose write does not complete until the stream is reset.</summary>
    private sealed class StalledStream(PeerId peer) : IPeerStream
    {
        private readonly TaskCompletionSource _write = new();

        public ulong Token { get; private set; }

        public PeerId RemotePeer => peer;

        public string Protocol => RpcService.ProtocolId;

        public ValueTask<int> ReadAsync(Memory<byte> buffer, CancellationToken cancellationToken = default) => ValueTask.FromResult(0);

        public ValueTask WriteAsync(ReadOnlyMemory<byte> data, CancellationToken cancellationToken = default)
        {
            Token = Response.Parser.ParseFrom(data.Span[1..]).Move.Token;
            return new ValueTask(_write.Task);
        }

        public ValueTask CloseWriteAsync(CancellationToken cancellationToken = default) => ValueTask.CompletedTask;

        public void Reset() => _write.SetException(new IOException("The stream was reset."));

        public ValueTask DisposeAsync() => ValueTask.CompletedTask;
    }
}
