using System.Text.Json;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Builtin;

/// <summary>
/// The built-in <c>memory-storage</c> tool, which sells storage for notes. Each call grants another peer extra storage on this peer, beyond the free quota. The
/// price per call is set when the tool is registered. The configuration <c>{"megabytes": N, "days": N}</c> sets the size and duration of the extra quota
/// (default: 100 megabytes for 30 days).
/// </summary>
/// <param name="registry">The actor registry, used to find the memory actor.</param>
/// <param name="time">The time provider.</param>
internal sealed class MemoryStorageTool(IReadOnlyActorRegistry registry, TimeProvider time) : IBuiltinTool
{
    private const int DefaultMegabytes = 100;
    private const int MaxMegabytes = 1_000_000;
    private const int DefaultDays = 30;
    private const int MaxDays = 3650;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    public string Name => "memory-storage";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "peerId":{"type":"string","maxLength":128,"description":"Id of the peer that receives the additional storage quota
             for its notes, as returned by node.info."}
            },"required":["peerId"],"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["megabytes", "days"];

    public Refusal? Validate(JsonElement configuration) => null;

    public async Task<ToolRunResult> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        if (!PeerId.TryParse(parameters.GetStringOrNull("peerId"), out var peer))
        {
            return ToolRunResult.Failure(ErrorCodes.InvalidParams, "Invalid peerId. Use node.info to get your peer id.");
        }

        var megabytes = configuration.GetClampedInt32("megabytes", DefaultMegabytes, MaxMegabytes);
        var until = time.GetUtcNow().AddDays(configuration.GetClampedInt32("days", DefaultDays, MaxDays));
        var reply = await registry
            .Get<ActorKeys.MemoryHolder>()
            .AskAsync<object>(new MemoryCommands.GrantQuota(peer.ToString(), megabytes * 1_048_576L, until), Timeout, cancellationToken)
            .ConfigureAwait(false);
        return reply is Refusal refusal
            ? ToolRunResult.Failure(refusal.Code, refusal.Message)
            : ToolRunResult.Success($"Granted {peer} an additional {megabytes} MB of storage for notes. The grant expires on {until:yyyy-MM-dd}.");
    }
}
