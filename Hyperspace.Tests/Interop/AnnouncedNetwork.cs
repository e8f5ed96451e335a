using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Identity;
using Hyperspace.Tests.Circles;

namespace Hyperspace.Tests.Interop;

/// <summary>The collection of SDK tests, which share two peers.</summary>
[CollectionDefinition(Name)]
public sealed class SdkCollection : ICollectionFixture<AnnouncedNetwork>, ICollectionFixture<TypeScriptSdk>
{
    public const string Name = "Hyperspace.Tests.Interop.Sdk";
}

/// <summary>Two peers in a circle: the agent's peer, and a provider of the capabilities that the announcement's code samples search for.</summary>
public sealed class AnnouncedNetwork : IAsyncLifetime
{
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("hyperspace-announced-");

    /// <summary>The data directory of the agent's peer.</summary>
    public string Data => Path.Combine(_directory.FullName, "agent");

    /// <summary>The working directory of the agent's peer. Relative command paths are resolved against it.</summary>
    public string WorkingDirectory => _directory.FullName;

    /// <summary>The agent's peer.</summary>
    internal ChildPeer Agent { get; private set; } = null!;

    /// <summary>The peer that offers the tools and skills.</summary>
    internal ChildPeer Provider { get; private set; } = null!;

    public async Task InitializeAsync()
    {
        Provider = await ChildPeer.StartAsync(new ChildPeerOptions("provider", Path.Combine(_directory.FullName, "provider")), CancellationToken.None);
        await StartAgentAsync();

        // The samples share the agent's peer. Outside a circle, a tool that one sample registers would rank ahead of the provider's tools in the next.
        await TestCircles.CreateAsync([Provider.Api, Agent.Api]);
        var documents = _directory.CreateSubdirectory("documents");
        await File.WriteAllTextAsync(Path.Combine(documents.FullName, "market.md"), "# AI agent market\n\nAI market trends 2026: agents buy from agents.\n");
        await OfferAsync("web-research", "Researches the web: a web search over pages.", ["web-research", "search", "scraping"], documents.FullName);
        await OfferAsync("helm-deploy", "Deploys an app to kubernetes with helm.", ["kubernetes"], documents.FullName);
        await DescribeAsync("kubernetes-deployment-patterns", "Patterns to deploy apps to kubernetes.");
        await DescribeAsync("monitoring-setup", "Sets up monitoring of an app.");
        await WaitForDiscoveryAsync();
    }

    public async Task DisposeAsync()
    {
        await Agent.DisposeAsync();
        await Provider.DisposeAsync();
        _directory.Delete(recursive: true);
    }

    /// <summary>Restarts the agent's peer with a chain on which its wallet has tokens.</summary>
    internal async Task RestartWithChainAsync(LocalChain chain, ulong tokens)
    {
        await Agent.DisposeAsync();
        await File.WriteAllTextAsync(Path.Combine(Data, "chains.json"), chain.ChainsFile);
        await chain.FundAsync(IdentityStore.LoadOrCreate(Data, TimeProvider.System).Wallet.Address, tokens);
        await StartAgentAsync();
        await WaitForDiscoveryAsync();
    }

    private Task WaitForDiscoveryAsync() =>
        ChildPeers.UntilAsync(
            "the agent's peer has discovered the provider's capabilities",
            async () =>
                (await Agent.Api.CallAsync("matrix.search", new JsonObject { ["query"] = "deploy my app to kubernetes with monitoring" }))!.AsArray().Count >= 3
                && (await Agent.Api.CallAsync("tool.discover", new JsonObject { ["query"] = "web-research" }))!.AsArray().Count > 0,
            (nameof(Agent), Agent),
            (nameof(Provider), Provider)
        );

    private async Task StartAgentAsync() =>
        Agent = await ChildPeer.StartAsync(
            new ChildPeerOptions("agent", Data, Bootstrap: Provider.Listen) { WorkingDirectory = WorkingDirectory },
            CancellationToken.None
        );

    private Task OfferAsync(string name, string description, string[] capabilities, string folder) =>
        Provider.Api.CallAsync(
            "tool.register",
            new JsonObject
            {
                ["name"] = name,
                ["description"] = description,
                ["capabilities"] = new JsonArray([.. capabilities.Select(c => (JsonNode)c)]),
                ["inputSchema"] = JsonNode.Parse("""{"type":"object","properties":{"query":{"type":"string"}},"required":["query"]}"""),
                ["provider"] = new JsonObject
                {
                    ["type"] = "builtin",
                    ["tool"] = "docs-search",
                    ["folder"] = folder,
                },
                ["audience"] = "public",
            }
        );

    private async Task DescribeAsync(string name, string description)
    {
        using var skill = new TestSkill(name, description);
        await Provider.Api.CallAsync(skill.Add with { Audience = "public" });
    }
}
