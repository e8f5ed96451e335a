using System.Text.Json;
using Akka.Actor;
using Akka.Hosting;
using Hyperspace.Actors.Engine;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Memory;
using Hyperspace.Libp2p;

namespace Hyperspace.Actors.Tools.Runners;

/// <summary>
/// Built-in <c>memory-storage</c>: room for notes on this peer's disk, beyond what is free. Whoever registers it sets the price of a call, and with
/// <c>{"megabytes": N, "days": N}</c> what it gives (100 and 30 unless told).
/// </summary>
/// <param name="registry">Where the memory is found.</param>
/// <param name="time">The time.</param>
internal sealed class MemoryStorage(IReadOnlyActorRegistry registry, TimeProvider time) : IBuiltinTool
{
    private const int Megabytes = 100;
    private const int MaxMegabytes = 1_000_000;
    private const int Days = 30;
    private const int MaxDays = 3650;
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(5);

    public string Name => "memory-storage";

    public string InputSchema { get; } =
        """
            {"type":"object","properties":{
            "peerId":{"type":"string","maxLength":128,"description":"Whose notes get the room."}
            },"required":["peerId"],"additionalProperties":false}
            """.ReplaceLineEndings("");

    public IReadOnlyList<string> Settings => ["megabytes", "days"];

    public Refusal? Accept(JsonElement configuration) => null;

    public async Task<ToolRun> RunAsync(JsonElement configuration, JsonElement parameters, CancellationToken cancellationToken)
    {
        if (!PeerId.TryParse(parameters.TextOf("peerId"), out var peer))
        {
            return ToolRun.Failure(ErrorCodes.InvalidParams, "peerId is no peer's id; node.info tells yours.");
        }

        var megabytes = configuration.NumberOf("megabytes", Megabytes, MaxMegabytes);
        var until = time.GetUtcNow().AddDays(configuration.NumberOf("days", Days, MaxDays));
        var reply = await registry
            .Get<ActorKeys.MemoryHolder>()
            .Ask<object>(new MemoryCommands.Grant(peer.ToString(), megabytes * 1_048_576L, until), Timeout, cancellationToken)
            .ConfigureAwait(false);
        return reply is Refusal refusal
            ? ToolRun.Failure(refusal.Code, refusal.Message)
            : ToolRun.Success($"{megabytes} MB more for notes of {peer} until {until:yyyy-MM-dd}.");
    }
}
