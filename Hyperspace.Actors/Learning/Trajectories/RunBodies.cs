using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Learning.Trajectories;

/// <summary>Serves the full bodies of compact runs to other peers and fetches them by hash (RPC <c>trajectories.body</c>). This type is thread-safe.</summary>
internal sealed class RunBodies(PeerId self, IRpc rpc, ISwitch network, IExperienceStore store, TimeProvider time)
{
    private const int MaxServed = 16;
    private const int MaxFetched = 8;
    private const int Neighbours = 3;
    private const int MaxAvoided = 1_024;
    private const int HashBytes = 32;

    /// <summary>The timeout for a request to one peer.</summary>
    public static readonly TimeSpan Deadline = TimeSpan.FromSeconds(5);

    /// <summary>The time for which a peer is skipped after it returns an invalid body.</summary>
    public static readonly TimeSpan Avoidance = TimeSpan.FromMinutes(10);

    private readonly ConcurrentDictionary<PeerId, DateTimeOffset> _avoided = new();
    private int _serving;
    private int _fetching;

    /// <summary>
    /// Gets the full run for a compact record. Tries the local store, then the author, then neighbors. Returns a refusal if no source has the run.
    /// </summary>
    /// <param name="author">The peer that signed the record.</param>
    /// <param name="record">The compact record.</param>
    /// <param name="cancellationToken">A token that cancels the fetch.</param>
    public async Task<(Trajectory? Whole, Refusal? Refusal)> WholeAsync(PeerId author, Trajectory record, CancellationToken cancellationToken)
    {
        if (await store.BodyAsync(CompactRecord.BodyHashOf(record)!).ConfigureAwait(false) is { } kept)
        {
            return Read(record, kept);
        }

        try
        {
            return Interlocked.Increment(ref _fetching) > MaxFetched
                ? (null, new Refusal(ErrorCodes.RateLimited, "Too many runs are being fetched from peers. Try again shortly."))
                : await FetchAsync(author, record, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _fetching);
        }
    }

    /// <summary>Handles a <c>trajectories.body</c> request.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> Serve(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var hash = HashOf(call.Payload);
        var reply = new TrajectoryBodyReply();
        try
        {
            if (Interlocked.Increment(ref _serving) > MaxServed)
            {
                throw new RpcException(RpcStatus.ResourceExhausted, "Too many concurrent requests for run bodies. Try again later.");
            }

            if (await store.BodyAsync(hash).WaitAsync(cancellationToken).ConfigureAwait(false) is { } body)
            {
                reply.Body = UnsafeByteOperations.UnsafeWrap(body);
            }
        }
        finally
        {
            Interlocked.Decrement(ref _serving);
        }

        yield return reply.ToByteArray();
    }

    /// <summary>Parses a body as a run. Returns a refusal if the body is invalid or does not match the signed record.</summary>
    internal static (Trajectory? Whole, Refusal? Refusal) Read(Trajectory signed, ReadOnlyMemory<byte> body)
    {
        Trajectory whole;
        try
        {
            whole = Trajectory.Parser.ParseFrom(body.Span);
        }
        catch (InvalidProtocolBufferException e)
        {
            return (null, new Refusal(ErrorCodes.BadEnvelope, "The body that the signed record refers to is not a valid trajectory: " + e.Message));
        }

        var agrees =
            (ulong)body.Length == signed.BodyBytes
            && whole.TaskType == signed.TaskType
            && whole.Reward.Equals(signed.Reward)
            && whole.RecordedMs == signed.RecordedMs
            && whole.Repairs == signed.Repairs
            && whole.Steps.Count >= signed.Steps.Count
            && whole.BodyHash.IsEmpty;
        return TrajectoryRules.Check(whole) is { } refusal ? (null, refusal)
            : agrees ? (whole, null)
            : (null, new Refusal(ErrorCodes.BadEnvelope, "The full run does not match its author's signed record. Use the truncated record instead."));
    }

    private async Task<(Trajectory? Whole, Refusal? Refusal)> FetchAsync(PeerId author, Trajectory record, CancellationToken cancellationToken)
    {
        var peers = network.ConnectedPeers.Where(peer => peer != author && !IsAvoided(peer)).Take(Neighbours).ToList();
        if (author != self && !IsAvoided(author))
        {
            peers.Insert(0, author);
        }

        foreach (var peer in peers)
        {
            if (await AskAsync(peer, record, cancellationToken).ConfigureAwait(false) is not { IsEmpty: false } bytes)
            {
                continue;
            }

            if (!SHA256.HashData(bytes.Span).AsSpan().SequenceEqual(record.BodyHash.Span))
            {
                Avoid(peer);
                continue;
            }

            // The hash matches, so any mismatch with the record is the fault of the author and not of the peer that sent the body.
            var read = Read(record, bytes);
            if (read.Whole is not null)
            {
                await store.KeepBodyAsync(new RunBody(CompactRecord.BodyHashOf(record)!, bytes)).ConfigureAwait(false);
            }

            return read;
        }

        return (
            null,
            new Refusal(
                ErrorCodes.PeerUnreachable,
                "The full run is not available from its author or from neighboring peers. "
                    + "Request it without 'full', or try again when more peers are connected."
            )
        );
    }

    private async Task<ReadOnlyMemory<byte>?> AskAsync(PeerId peer, Trajectory record, CancellationToken cancellationToken)
    {
        try
        {
            var answer = await rpc.CallUnaryAsync(
                    peer,
                    RpcMethods.TrajectoriesBody,
                    new TrajectoryBodyRequest { Hash = record.BodyHash }.ToByteArray(),
                    Deadline,
                    cancellationToken
                )
                .ConfigureAwait(false);
            return TrajectoryBodyReply.Parser.ParseFrom(answer.Span).Body.Memory;
        }
        catch (RpcException)
        {
            // The peer is unreachable or busy, so try the next peer. The caller gets a refusal if no peer has the body.
            return null;
        }
        catch (InvalidProtocolBufferException)
        {
            Avoid(peer);
            return null;
        }
    }

    private bool IsAvoided(PeerId peer) => _avoided.TryGetValue(peer, out var until) && time.GetUtcNow() < until;

    private void Avoid(PeerId peer)
    {
        if (_avoided.Count >= MaxAvoided)
        {
            _avoided.Clear();
        }

        _avoided[peer] = time.GetUtcNow() + Avoidance;
    }

    private static string HashOf(ReadOnlyMemory<byte> payload)
    {
        try
        {
            var hash = TrajectoryBodyRequest.Parser.ParseFrom(payload.Span).Hash;
            return hash.Length == HashBytes
                ? Convert.ToHexStringLower(hash.Span)
                : throw new RpcException(RpcStatus.InvalidArgument, $"Invalid hash: expected {HashBytes} bytes.");
        }
        catch (InvalidProtocolBufferException e)
        {
            throw new RpcException(RpcStatus.InvalidArgument, "The payload is not a valid TrajectoryBodyRequest.", e);
        }
    }
}
