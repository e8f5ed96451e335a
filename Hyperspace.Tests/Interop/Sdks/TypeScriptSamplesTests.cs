using System.Text.Json.Nodes;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>
/// Runs each TypeScript sample from the announcement verbatim against real peers, using the SDK as npm installs it. A test only prepends definitions that the
/// sample lacks and appends a statement that prints the values to assert.
/// </summary>
[Collection(SdkCollection.Name)]
[Nightly]
public sealed class TypeScriptSamplesTests(TypeScriptSdk sdk, AnnouncedNetwork network, AnvilFixture anvil) : IClassFixture<AnvilFixture>
{
    private const string Client = "import { Hyperspace } from '@hyperspace/sdk'\nconst hyperspace = new Hyperspace()\n";
    private const string Session = "const session = await hyperspace.state.begin({ budget: { max: 1 } })\n";

    private static readonly string First = Announcement.Sample("import { Hyperspace }", "await hyperspace.state.end(session.id)");
    private static readonly string State = Announcement.Sample("const session = await hyperspace.state.begin({\n", "{ result: data })");
    private static readonly string Tool = Announcement.Sample("// Discover tools from DHT", "bullish trend'\n})");
    private static readonly string Learning = Announcement.Sample("// Record trajectory — gossips", "low-scoring bullets pruned");
    private static readonly string Payments = Announcement.Sample("// HTTP 402 payment flow", "refund remainder");
    private static readonly string Matrix = Announcement.Sample("// Describe a task", "the network's shared model");
    private static readonly string Mcp = Announcement.Sample("// Planned: register MCP server tools", "'read_file']\n})");
    private static readonly string Mpp = Announcement.Sample("// Planned: settle payments via Stripe MPP", "currency: 'USD'\n})");

    // The placeholder "[...]" is not valid JavaScript, so replace it with an array.
    private static readonly string A2A = Announcement
        .Sample("// Planned: announce agent cards", "skills: [...]\n}\n})")
        .Replace("[...]", "[{ id: 'research', name: 'Research' }]", StringComparison.Ordinal);

    [SkippableFact]
    public async Task Discover_run_learn_gossip_sample_runs_and_records_a_trajectory()
    {
        var value = await EvaluateAsync(First, "[result.ok, result.score, session.status, session.trace.length]");
        Assert.Equal("""[true,1,"ended",1]""", value.ToJsonString());
        var runs = await network.Agent.Api.CallAsync("runs.list", new JsonObject { ["taskType"] = "web-research" });
        Assert.Equal((0.95, 1), (runs![0]!["reward"]!.GetValue<double>(), runs[0]!["steps"]!.AsArray().Count));
    }

    [SkippableFact]
    public async Task State_sample_begins_checks_and_ends_a_session_with_its_result()
    {
        var value = await EvaluateAsync(
            $"{Client}const data = {{ trend: 'bullish' }}\n{State}",
            "[check.allowed, session.status, session.result, session.agentId]"
        );
        Assert.Equal("""[true,"ended",{"trend":"bullish"},"analyst-v3"]""", value.ToJsonString());
    }

    [SkippableFact]
    public async Task Tool_sample_discovers_and_runs_a_tool_and_stores_the_result_in_memory()
    {
        var value = await EvaluateAsync($"{Client}{Session}{Tool}", "(await hyperspace.memory.recall({ query: 'the trend of the markets' }))[0].content");
        Assert.Equal("Market analysis: bullish trend", value.GetValue<string>());
    }

    [SkippableFact]
    public async Task Learning_sample_records_a_trajectory_and_reflects_on_it()
    {
        var value = await EvaluateAsync(
            $$"""
            {{Client}}
            const task = 'Market research'
            const result = { trend: 'bullish' }
            const executionTrace = [{ name: 'web search', input: { query: 'AI agent market' }, output: 'bullish', ok: true }]
            const lastRun = { task, result }
            {{Learning}}
            """,
            "(await hyperspace.runs.list({ taskType: 'market-analysis' }))[0].reward"
        );
        Assert.Equal("0.92", value.ToJsonString());
    }

    [ThoroughFact]
    public async Task Payments_sample_pays_a_server_per_response_and_a_peer_per_token()
    {
        sdk.SkipIfUnavailable();
        var chain = await anvil.ChainAsync(808080);
        await using var server = await PayServerPartner.StartAsync("mppx-server.mjs", chain);
        await network.RestartWithChainAsync(chain, 5_000);
        var before = await chain.TokensOfAsync(server.Recipient);
        var value = await EvaluateAsync(
            $$"""
            {{Client}}
            const wallet = (await hyperspace.node.info()).walletAddress
            const agentUrl = '{{server.Url}}'
            const agentPeerId = '{{network.Provider.PeerId}}'
            {{Payments}}
            """,
            "[res.status, await res.text(), res.payment, channel.phase, channel.refunded >= 4.994 && channel.refunded < 5]"
        );
        Assert.Equal("""[200,"42","paid","closed",true]""", value.ToJsonString());
        Assert.Equal(before + 1000, await chain.TokensOfAsync(server.Recipient));
    }

    [SkippableFact]
    public async Task Matrix_sample_finds_capabilities_for_a_task_and_votes()
    {
        var value = await EvaluateAsync($"{Client}{Matrix}", "results.map(result => result.name).sort()");
        Assert.Equal("""["helm-deploy","kubernetes-deployment-patterns","monitoring-setup"]""", value.ToJsonString());
    }

    [ThoroughFact]
    public async Task Matrix_sample_runs_on_a_new_peer()
    {
        var peer = new Host.PeerProcessFixture();
        await peer.InitializeAsync();
        try
        {
            Assert.Equal("[]", (await sdk.RunAsync($"{Client}{Matrix}\nconsole.log(JSON.stringify(results))\n", peer.DataDirectory)).ToJsonString());
        }
        finally
        {
            await peer.DisposeAsync();
        }
    }

    [ThoroughFact]
    public async Task MCP_sample_registers_the_tools_of_an_MCP_server()
    {
        Skip.If(OperatingSystem.IsWindows(), "The server at the sample's path is a script with a shebang line.");
        var missing = await NpmFolder.InstallAsync("mcp");
        Skip.If(missing is not null, missing);
        var server = Path.Combine(network.WorkingDirectory, "caller", "path", "to", "server");
        Directory.CreateDirectory(Path.GetDirectoryName(server)!);

        // The sandbox follows a link to the script and its packages, but would hide a script that a wrapper starts.
        File.CreateSymbolicLink(server, Path.Combine(McpServersFixture.Folder, "files-server.mjs"));
        var value = await EvaluateAsync(
            $"process.chdir('{network.WorkingDirectory}/caller')\n{Client}{Mcp}",
            "(await hyperspace.tool.list()).map(tool => tool.name).filter(name => name.startsWith('files.')).sort()"
        );
        Assert.Equal("""["files.read_file","files.search"]""", value.ToJsonString());
    }

    [SkippableFact]
    public async Task A2A_sample_announces_an_agent()
    {
        var value = await EvaluateAsync(
            $"{Client}{A2A}",
            "(await hyperspace.matrix.search('research')).filter(hit => hit.type === 'agent').map(hit => hit.name)"
        );
        Assert.Equal("""["researcher"]""", value.ToJsonString());
    }

    [ThoroughFact]
    public async Task MPP_sample_settles_the_outstanding_payment_of_a_session()
    {
        sdk.SkipIfUnavailable();
        var chain = await anvil.ChainAsync(808080);
        await using var server = await PayServerPartner.StartAsync("mppx-server.mjs", chain);
        await network.RestartWithChainAsync(chain, 5_000);
        var before = await chain.TokensOfAsync(server.Recipient);
        var value = await EvaluateAsync(
            $$"""
            {{Client}}{{Session}}
            const call = (params) => hyperspace.call('micropayments.fetch', { sessionId: session.id, url: '{{server.Url}}', ...params })
            const dear = await call({ maxPrice: 0.0001 }).catch(error => error.code)
            {{Mpp}}
            const again = await hyperspace.bridge.settleMPP({ sessionId: session.id, amount: 0.05 })
            const elsewhere = await hyperspace.bridge.settleMPP({ sessionId: session.id, amount: 0.05, url: '{{server.Url}}' })
            """,
            "[dear, again.payment, elsewhere.response.body, (await hyperspace.state.get({ sessionId: session.id })).budget.spent]"
        );
        Assert.Equal("""["PAYMENT_REQUIRED","none","42",0.002]""", value.ToJsonString());
        Assert.Equal(before + 2000, await chain.TokensOfAsync(server.Recipient));
    }

    [ThoroughFact]
    public async Task All_samples_pass_type_checking()
    {
        sdk.SkipIfUnavailable();
        string[] samples =
        [
            First,
            $"{Client}declare const data: unknown\n{State}",
            $"{Client}{Session}{Tool}",
            $"{Client}declare const task: string, executionTrace: {{ name: string }}[], result: object, lastRun: object\n{Learning}",
            $"{Client}declare const wallet: string, agentUrl: string, agentPeerId: string\n{Payments}",
            Client + Matrix,
            Client + Mcp,
            Client + A2A,
            Client + Session + Mpp,
        ];
        await sdk.CompileAsync(samples);
    }

    private Task<JsonNode> EvaluateAsync(string program, string expression) =>
        sdk.RunAsync($"{program}\nconsole.log(JSON.stringify({expression}))\n", network.Data);
}
