using System.Net.Sockets;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Engine;
using Hyperspace.Actors.Tools.Shop;
using Hyperspace.Client.Api;
using Hyperspace.Contracts.Inference;
using Hyperspace.Host.Api.JsonRpc;
using Hyperspace.Host.Api.JsonRpc.Contract;
using Hyperspace.Libp2p;

namespace Hyperspace.Host.Api.Health;

/// <summary>Checks that the servers of the models that this peer sells accept connections.</summary>
internal static class ModelFindings
{
    private const string Name = "models";
    private static readonly TimeSpan Timeout = TimeSpan.FromSeconds(4);

    /// <summary>Returns a warning for each unreachable server, and the problems with selling the models over HTTP 402.</summary>
    public static async Task<Finding?[]> CheckAsync(PeerActors actors, SalesCheck sales, CancellationToken cancellationToken)
    {
        try
        {
            var sold = await actors.AskAsync<ActorKeys.Models, SoldModels>(new ModelCommands.List(), Timeout, cancellationToken);
            var servers = sold.Models.GroupBy(model => model.Backend.Url, model => model.Offer.Name);
            var unsold = sales.CheckModelsAsync(sold.Models.Select(model => model.Offer));
            return [.. await Task.WhenAll(servers.Select(models => CheckAsync(models, cancellationToken))), .. (await unsold).Select(ChainFindings.FromSales)];
        }
        catch (JsonRpcException)
        {
            // The tool registry stores the models, and the MCP check reports that it is not responding.
            return [];
        }
    }

    private static async Task<Finding?> CheckAsync(IGrouping<Uri, string> models, CancellationToken cancellationToken)
    {
        using var client = new TcpClient();
        try
        {
            await client.ConnectAsync(models.Key.IdnHost, models.Key.Port, cancellationToken).AsTask().WaitAsync(Timeout, RealTime.Clock, cancellationToken);
            return null;
        }
        catch (Exception e) when (e is SocketException or TimeoutException)
        {
            return Findings.Warning(
                Name,
                $"The model server at {models.Key} is unreachable, so requests for {string.Join(", ", models)} fail.",
                "Start the server, or stop selling its models with 'hyperspace models remove NAME'."
            );
        }
    }
}
