using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Contracts;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;

namespace Hyperspace.Actors.Network.Transport;

/// <summary>
/// Detects another running peer with this peer's identity, as after copying a data directory. A neighbor sends each call to only one of them, so the probe asks
/// neighbors to call this peer's ID back. Both the request and the response are signed, so a neighbor cannot invent a copy. This type is thread-safe.
/// </summary>
public sealed partial class IdentityProbe : BackgroundService, ISwitchObserver
{
    /// <summary>The description of the fault.</summary>
    public const string Problem = "Another running peer has this peer's identity, so other peers reach only one of the two and miss the other's tools.";

    /// <summary>The remedy.</summary>
    public const string Remedy =
        "Stop the peer whose data directory is a copy, and start it with an empty one. To run one peer on several machines, see 'hyperspace help cluster'.";

    private const int Neighbors = 3;
    private const int FieldBytes = 16;
    private static readonly TimeSpan StartDelay = TimeSpan.FromSeconds(30);
    private static readonly TimeSpan CallTimeout = TimeSpan.FromSeconds(2);
    private static readonly TimeSpan ReportDuration = TimeSpan.FromMinutes(10);

    private readonly byte[] _instance = RandomNumberGenerator.GetBytes(FieldBytes);
    private readonly TaskCompletionSource _connected = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly PeerIdentity _identity;
    private readonly ISwitch _network;
    private readonly IRpc _rpc;
    private readonly TimeProvider _time;
    private readonly ILogger _logger;
    private readonly HybridTime _startedAt;
    private volatile StrongBox<long>? _copySeenAt;

    /// <summary>Creates the probe, and serves <c>peer.echo</c>.</summary>
    public IdentityProbe(PeerIdentity identity, ISwitch network, IRpc rpc, TimeProvider time, ILogger<IdentityProbe> logger)
    {
        _identity = identity;
        _network = network;
        _rpc = rpc;
        _time = time;
        _logger = logger;
        _startedAt = Now;
        rpc.Handle(RpcMethods.PeerEcho, ServeAsync);
    }

    private HybridTime Now => new((ulong)_time.GetUtcNow().ToUnixTimeMilliseconds(), 0);

    private bool HasSeenCopy => _copySeenAt is { } seen && _time.GetElapsedTime(seen.Value) < ReportDuration;

    /// <summary>Probes through a few neighbors. Returns whether a copy has appeared in the last ten minutes.</summary>
    public async Task<bool> HasCopyAsync()
    {
        var neighbors = _network.ConnectedPeers.Where(peer => !_network.IsUnresponsive(peer)).Shuffle().Take(Neighbors);
        await Task.WhenAll(neighbors.Select(ProbeAsync)).ConfigureAwait(false);
        return HasSeenCopy;
    }

    void ISwitchObserver.PeerIdentified(PeerRecord peer) => _connected.TrySetResult();

    void ISwitchObserver.PeerDisconnected(PeerId peer) { }

    /// <summary>Probes once. The copy that starts later thereby reveals itself to both.</summary>
    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        using (_network.Observe(this))
        {
            await (_network.ConnectedPeers.Count > 0 ? Task.CompletedTask : _connected.Task.WaitAsync(stoppingToken)).ConfigureAwait(false);
        }

        await Task.Delay(StartDelay, _time, stoppingToken).ConfigureAwait(false);
        await HasCopyAsync().ConfigureAwait(false);
    }

    private static SignedEnvelope? Open(ReadOnlyMemory<byte> bytes) =>
        SignedEnvelope.OpenAsSigned(bytes, out _) is { Type: EnvelopeTypes.Instance, Payload.Length: 2 * FieldBytes } envelope ? envelope : null;

    private static ReadOnlySpan<byte> GetNonce(SignedEnvelope envelope) => envelope.Payload.Span[FieldBytes..];

    private SignedEnvelope Seal(ReadOnlySpan<byte> nonce) => SignedEnvelope.Seal(_identity.Keys, EnvelopeTypes.Instance, (byte[])[.. _instance, .. nonce], Now);

    private async Task ProbeAsync(PeerId neighbor)
    {
        var request = Seal(RandomNumberGenerator.GetBytes(FieldBytes));
        try
        {
            var response = Open(await _rpc.CallUnaryAsync(neighbor, RpcMethods.PeerEcho, request.Bytes, CallTimeout).ConfigureAwait(false));
            if (response?.Author == _identity.PeerId && GetNonce(response).SequenceEqual(GetNonce(request)))
            {
                Compare(response);
            }
        }
        catch (RpcException e)
        {
            LogFailed(neighbor, e.Message);
        }
    }

    private async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = Open(call.Payload);
        if (request?.Author == call.Caller)
        {
            yield return await _rpc.CallUnaryAsync(call.Caller, RpcMethods.PeerEcho, call.Payload, CallTimeout, cancellationToken).ConfigureAwait(false);
            yield break;
        }

        if (request?.Author != _identity.PeerId)
        {
            throw new RpcException(RpcStatus.InvalidArgument, "The request is not an instance envelope of the caller or of this peer.");
        }

        // An older request can be this peer's own, from before a restart.
        if (request.Time.WallMs > _startedAt.WallMs)
        {
            Compare(request);
        }

        yield return Seal(GetNonce(request)).Bytes;
    }

    private void Compare(SignedEnvelope own)
    {
        if (own.Payload.Span.StartsWith(_instance))
        {
            return;
        }

        if (!HasSeenCopy)
        {
            LogCopy();
        }

        _copySeenAt = new(_time.GetTimestamp());
    }

    [LoggerMessage(EventId = 2190, Level = LogLevel.Warning, Message = Problem + " " + Remedy)]
    private partial void LogCopy();

    [LoggerMessage(EventId = 2191, Level = LogLevel.Debug, Message = "Neighbor {Neighbor} did not call this peer back: {Reason}")]
    private partial void LogFailed(PeerId neighbor, string reason);
}
