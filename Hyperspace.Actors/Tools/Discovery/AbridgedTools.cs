using System.Runtime.CompilerServices;
using Akka.Event;
using Google.Protobuf;
using Hyperspace.Actors.Network.Access;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Tools.Common;
using Hyperspace.Actors.Tools.Registry;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Tools;
using Hyperspace.Contracts.Wire;
using Hyperspace.Libp2p;
using Hyperspace.Libp2p.Rpc;

namespace Hyperspace.Actors.Tools.Discovery;

/// <summary>Serves and fetches the schemas and descriptions that did not fit in a public record.</summary>
internal sealed class AbridgedTools(PeerServices peer, ToolCatalog catalog)
{
    private const int MaxFetchesPerSearch = 16;
    private static readonly TimeSpan FetchTimeout = TimeSpan.FromSeconds(3);

    /// <summary>Serves <c>capabilities.tool</c>.</summary>
    public async IAsyncEnumerable<ReadOnlyMemory<byte>> ServeAsync(RpcCall call, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var request = AgentCardRequest.Parser.ParsePayload(call.Payload.Span);
        await catalog.Loaded.WaitAsync(cancellationToken).ConfigureAwait(false);
        var tool = catalog.State.Tools.GetValueOrDefault(request.Tool)?.Definition;
        var isVisible = tool is { Audience.IsPublic: true } && peer.Directory.IsInAudience(call.Caller.ToString(), tool.Audience);
        yield return isVisible ? ToolDescriptors.ToWire(tool! with { Card = null }).ToByteArray() : [];
    }

    /// <summary>Completes a search's results. A request reveals a match, so a stranger is asked only if the query is its tool's name.</summary>
    public async Task<IReadOnlyList<DiscoveredTool>> CompleteAsync(IReadOnlyList<DiscoveredTool> tools, string? query, CancellationToken cancellationToken)
    {
        var wanted = tools.Where(tool => tool.Definition.IsAbridged && (tool.IsTrusted || tool.Definition.Name == query)).Take(MaxFetchesPerSearch).ToList();
        if (wanted.Count == 0)
        {
            return tools;
        }

        return await Task.WhenAll(tools.Select(tool => wanted.Contains(tool) ? FetchAsync(tool, cancellationToken) : Task.FromResult(tool)))
            .ConfigureAwait(false);
    }

    private async Task<DiscoveredTool> FetchAsync(DiscoveredTool tool, CancellationToken cancellationToken)
    {
        try
        {
            var request = new AgentCardRequest { Tool = tool.Definition.Name }.ToByteArray();
            var provider = PeerId.Parse(tool.PeerId);
            var reply = await peer.Rpc.CallUnaryAsync(provider, RpcMethods.CapabilitiesTool, request, FetchTimeout, cancellationToken).ConfigureAwait(false);

            // The price and the other terms stay those of the signed record.
            return ToolDescriptors.FromWire(ToolDescriptor.Parser.ParseFrom(reply.Span)) is { } whole
                ? tool with
                {
                    Definition = tool.Definition with
                    {
                        Description = whole.Description,
                        InputSchema = whole.InputSchema,
                        Lessons = whole.Lessons,
                        IsAbridged = false,
                    },
                }
                : tool;
        }
        catch (Exception e) when (e is RpcException or InvalidProtocolBufferException)
        {
            peer.Log.Debug("Failed to fetch the schema of {0}, which is listed without it. {1}", tool.Id, e.Message);
            return tool;
        }
    }
}
