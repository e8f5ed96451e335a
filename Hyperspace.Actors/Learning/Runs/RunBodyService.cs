using System.Collections.Concurrent;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;
using Google.Protobuf;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Learning.Runs;

/// <summary>
/// Serves full runs to other peers and fetches full runs from them by hash (RPC <c>trajectories.body</c>). This is needed because only a truncated copy of a
/// large run is gossiped. This type is thread-safe.
/// </summary>
internal sealed class RunBodyService(PeerId self, IRpc rpc, ISwitch network, TrajectoryStore store, TimeProvider time)
{
    private const int MaxConcurrentRequests = 16;
    private const int MaxConcurrentFetches = 8;
    private const int MaxNeighborsToQuery = 3;
    private const int MaxBlockedPeers = 1_024;
    private const int HashBytes = 32;

    /// <summary>The timeout for a request to one peer.</summary>
    public static readonly TimeSpan RequestTimeout = TimeSpan.FromSeconds(5);

    /// <summary>The time for which no full runs are requested from a peer after that peer has returned an invalid one.</summary>
    public static readonly TimeSpan BlockDuration = TimeSpan.FromMinutes(10);

    private readonly ConcurrentDictionary<PeerId, DateTimeOffset> _blockedUntil = new();
    private int _activeRequests;
    private int _activeFetches;

    /// <summary>Returns a run by its ID, untruncated on request.</summary>
    public async Task<Reply<TrajectoryFound>> GetAsync(TrajectoryCommands.Get get)
    {
        if (!TrajectoryRules.IsTrajectoryId(get.TrajectoryId))
        {
            return new Refusal(ErrorCodes.InvalidParams, "Invalid trajectoryId: expected 64 lowercase hex digits.");
        }

        var found = await store.FindAsync(get.TrajectoryId).ConfigureAwait(false);
        if (found is null || !get.Scope.Includes(found.Audience) || StoredTrajectory.Read(found, get.TaskType, out _) is not { Retracts: null } run)
        {
            return new Refusal(
                ErrorCodes.NotFound,
                "No run with this id is stored for the task type. Follow the task type to receive the runs of other peers."
            );
        }

        var signed = run.Parse();
        var own = get.Full ? store.FindOwnBody(run.Id) : null;
        var isBodyAvailable = own is not null || run.Audience.IsPublic;
        if (run.BodyHash is null || !get.Full || !isBodyAvailable)
        {
            return new TrajectoryFound(TrajectoryMapper.ToView(run), Full: run.BodyHash is null);
        }

        var (full, refusal) = own is null ? await GetFullRunAsync(found.Author, signed, default).ConfigureAwait(false) : ParseBody(signed, own.Payload);
        return full is null ? refusal! : new TrajectoryFound(TrajectoryMapper.ToView(run, signed, full), Full: true);
    }

    /// <summary>
    /// Gets the full version of a truncated run. Tries the local store, then the author, then neighbors. Returns a refusal if no source has the run.
    /// </summary>
    /// <param name="author">The peer that signed the record.</param>
    /// <param name="record">The compact record.</param>
    /// <param name="cancellationToken">A token that cancels the fetch.</param>
    public async Task<(Trajectory? Whole, Refusal? Refusal)> GetFullRunAsync(PeerId author, Trajectory record, CancellationToken cancellationToken)
    {
        if (await store.GetPublicBodyAsync(RunCompaction.GetBodyHash(record)!).ConfigureAwait(false) is { } stored)
        {
            return ParseBody(record, stored);
        }

        try
        {
            if (Interlocked.Increment(ref _activeFetches) > MaxConcurrentFetches)
            {
                return (null, new Refusal(ErrorCodes.RateLimited, "Too many runs are being fetched from peers. Try again shortly."));
            }

            return await FetchAsync(author, record, cancellationToken).ConfigureAwait(false);
        }
        finally
        {
            Interlocked.Decrement(ref _activeFetches);
        }
    }

    /// <summary>Handles a <c>trajectories.body</c> request.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> Serve(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var hash = ParseHash(call.Payload);
        var reply = new TrajectoryBodyReply();
        try
        {
            if (Interlocked.Increment(ref _activeRequests) > MaxConcurrentRequests)
            {
                throw new RpcException(RpcStatus.ResourceExhausted, "Too many concurrent requests for the full content of runs. Try again later.");
            }

            if (await store.GetPublicBodyAsync(hash).WaitAsync(cancellationToken).ConfigureAwait(false) is { } body)
            {
                reply.Body = UnsafeByteOperations.UnsafeWrap(body);
            }
        }
        finally
        {
            Interlocked.Decrement(ref _activeRequests);
        }

        yield return reply.ToByteArray();
    }

    /// <summary>Parses the bytes of a full run. Returns a refusal if the run is invalid or does not match the truncated copy that its author signed.</summary>
    internal static (Trajectory? Whole, Refusal? Refusal) ParseBody(Trajectory signed, ReadOnlyMemory<byte> body)
    {
        Trajectory full;
        try
        {
            full = Trajectory.Parser.ParseFrom(body.Span);
        }
        catch (InvalidProtocolBufferException e)
        {
            return (null, new Refusal(ErrorCodes.BadEnvelope, "The body that the signed record refers to is not a valid run: " + e.Message));
        }

        if (TrajectoryRules.Validate(full) is { } refusal)
        {
            return (null, refusal);
        }

        if (MatchesRecord(full, body.Length, signed))
        {
            return (full, null);
        }

        return (
            null,
            new Refusal(
                ErrorCodes.BadEnvelope,
                "The full version of the run does not match the truncated version that its author signed. Use the truncated version instead."
            )
        );
    }

    private static bool MatchesRecord(Trajectory full, int bodyBytes, Trajectory signed) =>
        (ulong)bodyBytes == signed.BodyBytes
        && full.TaskType == signed.TaskType
        && full.Reward.Equals(signed.Reward)
        && full.RecordedMs == signed.RecordedMs
        && full.Repairs == signed.Repairs
        && full.Steps.Count >= signed.Steps.Count
        && full.BodyHash.IsEmpty;

    private async Task<(Trajectory? Whole, Refusal? Refusal)> FetchAsync(PeerId author, Trajectory record, CancellationToken cancellationToken)
    {
        var peers = network.ConnectedPeers.Where(peer => peer != author && !IsBlocked(peer)).Take(MaxNeighborsToQuery).ToList();
        if (author != self && !IsBlocked(author))
        {
            peers.Insert(0, author);
        }

        foreach (var peer in peers)
        {
            if (await RequestBodyAsync(peer, record, cancellationToken).ConfigureAwait(false) is not { IsEmpty: false } bytes)
            {
                continue;
            }

            if (!SHA256.HashData(bytes.Span).AsSpan().SequenceEqual(record.BodyHash.Span))
            {
                Block(peer);
                continue;
            }

            // The hash matches, so any mismatch with the record is the fault of the author and not of the peer that sent the body.
            var read = ParseBody(record, bytes);
            if (read.Whole is not null)
            {
                await store.CacheBodyAsync(new RunBody(RunCompaction.GetBodyHash(record)!, bytes)).ConfigureAwait(false);
            }

            return read;
        }

        return (
            null,
            new Refusal(
                ErrorCodes.PeerUnreachable,
                "The full version of the run is not available from its author or from neighboring peers. "
                    + "Request the run without 'full' to get the truncated version, or try again when more peers are connected."
            )
        );
    }

    private async Task<ReadOnlyMemory<byte>?> RequestBodyAsync(PeerId peer, Trajectory record, CancellationToken cancellationToken)
    {
        try
        {
            var response = await rpc.CallUnaryAsync(
                    peer,
                    RpcMethods.TrajectoriesBody,
                    new TrajectoryBodyRequest { Hash = record.BodyHash }.ToByteArray(),
                    RequestTimeout,
                    cancellationToken
                )
                .ConfigureAwait(false);
            return TrajectoryBodyReply.Parser.ParseFrom(response.Span).Body.Memory;
        }
        catch (RpcException)
        {
            // The peer is unreachable or busy, so try the next peer. The caller gets a refusal if no peer has the body.
            return null;
        }
        catch (InvalidProtocolBufferException)
        {
            Block(peer);
            return null;
        }
    }

    private bool IsBlocked(PeerId peer) => _blockedUntil.TryGetValue(peer, out var until) && time.GetUtcNow() < until;

    private void Block(PeerId peer)
    {
        if (_blockedUntil.Count >= MaxBlockedPeers)
        {
            _blockedUntil.Clear();
        }

        _blockedUntil[peer] = time.GetUtcNow() + BlockDuration;
    }

    private static string ParseHash(ReadOnlyMemory<byte> payload)
    {
        var hash = TrajectoryBodyRequest.Parser.ParsePayload(payload.Span).Hash;
        if (hash.Length != HashBytes)
        {
            throw new RpcException(RpcStatus.InvalidArgument, $"Invalid hash: expected {HashBytes} bytes.");
        }

        return Convert.ToHexStringLower(hash.Span);
    }
}
