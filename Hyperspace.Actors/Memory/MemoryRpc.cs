using Akka.Actor;
using Google.Protobuf;
using Hyperspace.Actors.Memory.Records;
using Hyperspace.Actors.Memory.Shards;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Network.Replication;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Memory;

/// <summary>Serves the <c>memory.*</c> RPC methods.</summary>
internal sealed class MemoryRpc(MemoryServices services, IRpc rpc)
{
    private const int RecordIdBytes = 32;
    private const int MaxConcurrentCalls = 64;

    private static readonly TimeSpan AskTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Attaches the handlers.</summary>
    public void Register(IActorRef replicaHost)
    {
        var replicas = services.LocalReplicas;
        Handle(RpcMethods.MemoryPut, MemoryPutRequest.Parser, IsValid, (request, _, token) => PutAsync(request, replicaHost, token));
        Handle(RpcMethods.MemoryMissing, MemoryMissingRequest.Parser, IsValid, (request, _, _) => Task.FromResult(replicas.FindMissing(request)));
        Handle(RpcMethods.MemoryGet, MemoryGetRequest.Parser, IsValid, (request, caller, _) =>
            Task.FromResult(replicas.Get(request, services.IsTrusted(caller)))
        );
        Handle(RpcMethods.MemoryRecall, MemoryRecallRequest.Parser, IsValid, (request, caller, token) =>
            Task.FromResult(replicas.Search(request, services.IsTrusted(caller), token))
        );
        rpc.Handle(RpcMethods.MemoryOwn, (call, _) => GetCallerRecordsAsync(call, services.Store));
        Handle(
            RpcMethods.MemoryDigest,
            MemoryDigestRequest.Parser,
            request => request.Author.Length <= MemoryLimits.MaxNameLength,
            (request, caller, _) => Task.FromResult(GetDigests(request.Author, request.Author == caller.ToString()))
        );

        MemoryDigestReply GetDigests(string author, bool isAuthor)
        {
            var reply = replicas.GetDigests(author, isAuthor);
            if (isAuthor && reply.Vnodes.Count > 0)
            {
                replicaHost.Tell(new ShardMessages.AuthorSeen(author));
            }

            return reply;
        }

        // Strangers have their own concurrency limit.
        void Handle<TRequest, TReply>(
            string method,
            MessageParser<TRequest> parser,
            Predicate<TRequest> isValid,
            Func<TRequest, PeerId, CancellationToken, Task<TReply>> handler
        )
            where TRequest : IMessage<TRequest>
            where TReply : IMessage
        {
            var trusted = Create();
            var strangers = Create();
            rpc.Handle(method, (call, token) => (services.IsTrusted(call.Caller) ? trusted : strangers).Serve(call, token));

            SyncService<TRequest, TReply> Create() => new(parser, isValid, handler, MaxConcurrentCalls);
        }
    }

    /// <summary>
    /// Returns a page of the records that the calling peer authored. The caller's identity has already been authenticated by the libp2p connection.
    /// </summary>
    private static async IAsyncEnumerable<ReadOnlyMemory<byte>> GetCallerRecordsAsync(RpcCall call, NoteStore store)
    {
        var request = MemoryOwnRequest.Parser.ParsePayload(call.Payload.Span);

        var after = Convert.ToHexStringLower(request.After.Span);
        var page = await Task.Run(() => store.GetByAuthor(call.Caller.ToString(), (int)Math.Min(request.Vnode, MemoryLimits.VnodeCount), after))
            .ConfigureAwait(false);
        var reply = new MemoryOwnReply { Envelopes = { page.Select(held => UnsafeByteOperations.UnsafeWrap(held.Record.Bytes)) } };
        if (page is [.., var last])
        {
            reply.Vnode = (uint)last.Vnode;
            reply.Id = ByteString.CopyFrom(Convert.FromHexString(last.Record.Id));
        }

        yield return reply.ToByteArray();
    }

    /// <summary>Verifies and stores incoming records. Verification runs outside the actors, so that it does not block them.</summary>
    private static async Task<MemoryPutReply> PutAsync(MemoryPutRequest request, IActorRef replicaHost, CancellationToken cancellationToken)
    {
        var records = new List<MemoryRecord>();
        foreach (var envelope in request.Envelopes)
        {
            if (MemoryRecord.Open(envelope.Memory, out var reason) is not { } record)
            {
                return new MemoryPutReply { Code = ErrorCodes.BadEnvelope, Message = reason };
            }

            records.Add(record);
        }

        var vnode = records[0].Scope.Vnode;
        if (records.Any(record => record.Scope.Vnode != vnode))
        {
            return new MemoryPutReply
            {
                Code = ErrorCodes.InvalidParams,
                Message = "All records in one request must belong to the same vnode (storage partition).",
            };
        }

        var reply = await replicaHost.AskAsync<object>(new ShardMessages.Put(vnode, records), AskTimeout, cancellationToken).ConfigureAwait(false);
        return reply is Refusal refusal ? new MemoryPutReply { Code = refusal.Code, Message = refusal.Message } : new MemoryPutReply();
    }

    private static bool IsValid(MemoryPutRequest request) => request.Envelopes.Count is > 0 and <= MemoryLimits.MaxRecordsPerPut;

    private static bool IsValid(MemoryMissingRequest request) =>
        request.Vnode < MemoryLimits.VnodeCount && request.Ids.Count <= MemoryLimits.MaxIdsPerRecord && request.Ids.All(id => id.Length == RecordIdBytes);

    private static bool IsValid(MemoryGetRequest request) => request.Vnode < MemoryLimits.VnodeCount && request.Id.Length == RecordIdBytes;

    private static bool IsValid(MemoryRecallRequest request) =>
        request.Terms.Count <= MemoryLimits.MaxTerms
        && request.Prefixes.Count <= MemoryLimits.MaxPrefixes
        && request.Prefixes.All(prefix => prefix >> MemoryLimits.PrefixBits == 0)
        && request.Uncounted.Count <= MemoryLimits.VnodeCount
        && request.Uncounted.All(vnode => vnode < MemoryLimits.VnodeCount)
        && request.Terms.Distinct().Count() == request.Terms.Count
        && request.Limit is > 0 and <= 2 * MemoryLimits.MaxResults
        && request.Tags.Count <= MemoryLimits.MaxTags;
}
