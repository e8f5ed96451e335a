using System.Text.Json.Nodes;
using Hyperspace.Host.Api;

namespace Hyperspace.Tests.Circles;

/// <summary>Sets up trust between running peers through their local API.</summary>
internal static class TestCircles
{
    /// <summary>The default name of a test circle.</summary>
    public const string Name = "team";

    /// <summary>Creates a circle on the first peer and adds the others. Returns when every peer knows every member.</summary>
    public static async Task CreateAsync(IReadOnlyList<ApiClient> peers, string name = Name)
    {
        await peers[0].CallAsync("circle.create", new JsonObject { ["name"] = name });
        foreach (var peer in peers.Skip(1))
        {
            await JoinAsync(peers[0], peer, name);
        }

        foreach (var peer in peers)
        {
            await Eventually.PollAsync(() => peer.CallAsync("circle.members", new JsonObject { ["name"] = name }), all => all!.AsArray().Count == peers.Count);
        }
    }

    /// <summary>Adds a peer to an admin's circle. This also connects the two peers.</summary>
    public static async Task JoinAsync(ApiClient admin, ApiClient peer, string name = Name)
    {
        var invitation = await admin.CallAsync("circle.invite", new JsonObject { ["name"] = name });
        await peer.CallAsync("circle.join", new JsonObject { ["ticket"] = invitation!["ticket"]!.GetValue<string>() });
    }

    /// <summary>Makes a peer trust another peer. The two peers are not connected by this call.</summary>
    public static Task TrustAsync(ApiClient peer, string trustedPeerId) => peer.CallAsync("trust.set", new JsonObject { ["peerId"] = trustedPeerId });
}
