using System.Text.Json.Nodes;
using Hyperspace.Host.Process;
using Hyperspace.Tests.Loop;

namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Tests TypeScript SDK features that the announcement's samples do not cover, against real peers. The SDK's own tests cover failing peers.</summary>
[Collection(SdkCollection.Name)]
[Nightly]
public sealed class TypeScriptSdkTests(TypeScriptSdk sdk, AnnouncedNetwork network)
{
    [ThoroughFact]
    [Partner("TypeScript")]
    public async Task Generated_types_match_the_contract_and_the_SDK_tests_pass()
    {
        sdk.SkipIfUnavailable();
        TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(TypeScriptSdk.Source, null, "node", "generate.mjs", "--check"));
        TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(TypeScriptSdk.Source, null, "env", "HYPERSPACE_SKIP_RESTARTS=1", "node", "--test", "test/"));
    }

    [ThoroughFact]
    public async Task Worker_resumes_after_its_peer_restarts()
    {
        sdk.SkipIfUnavailable();
        TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(TypeScriptSdk.Source, null, "node", "test/real-peers.test.mjs"));
    }

    [ThoroughFact]
    [Partner("Circle's Bridge Kit")]
    public async Task Bridge_package_moves_USDC_between_two_local_chains()
    {
        await RunInBridgePackageAsync("npm", "run", "prepack");
        await RunInBridgePackageAsync("node", "--test", "test/bridge.test.mjs");
    }

    [ThoroughFact]
    public Task Bridge_package_passes_all_of_its_tests() => RunInBridgePackageAsync("npm", "test");

    [ThoroughFact]
    public async Task Stream_is_read_incrementally_and_paid_per_token()
    {
        await using var tool = await StreamingTool.StartAsync();
        var id = (
            await network.Provider.Api.CallAsync(
                "tool.register",
                new JsonObject
                {
                    ["name"] = "tell",
                    ["description"] = "Tells tokens one by one.",
                    ["capabilities"] = new JsonArray("tell"),
                    ["inputSchema"] = new JsonObject { ["type"] = "object" },
                    ["price"] = 0.000003m,
                    ["perTokens"] = 200,
                    ["provider"] = new JsonObject { ["type"] = "http", ["url"] = tool.Url.ToString() },
                    ["audience"] = "public",
                }
            )
        )!["toolId"]!.GetValue<string>();
        var value = await sdk.RunAsync(
            $$"""
            import { Hyperspace } from '@hyperspace/sdk'
            const hyperspace = new Hyperspace()
            const session = await hyperspace.state.begin({ budget: { max: 1 } })
            const terms = { toolId: '{{id}}', sessionId: session.id, maxCost: 0.5, maxPrice: 0.000003, perTokens: 200 }
            const call = tokens => ({ ...terms, params: { tokens, padding: 0, cutAfter: -1 } })
            const texts = []
            for await (const text of hyperspace.tool.stream(call(200))) texts.push(text.trim())
            const spent = session.budget.spent

            // Who stops reading stops paying.
            for await (const text of hyperspace.tool.stream(call(20_000_000))) if (text.startsWith('t9 ')) break
            console.log(JSON.stringify([texts.length, texts[199], spent, session.trace[0].kind, session.id]))
            """,
            network.Data
        );
        Assert.StartsWith("""[200,"t199",0.000003,"tool",""", value.ToJsonString(), StringComparison.Ordinal);
        var budget = await Eventually.PollAsync(
            async () => (await network.Agent.Api.CallAsync("state.get", new JsonObject { ["sessionId"] = value[4]!.DeepClone() }))!["budget"]!,
            now => now["reserved"]!.GetValue<decimal>() == 0,
            what: "the abandoned stream has ended"
        );
        Assert.InRange(budget["spent"]!.GetValue<decimal>(), 0.000004m, 0.2m);
    }

    [SkippableFact]
    public async Task Gossip_subscription_yields_messages_until_the_loop_exits()
    {
        var listening = sdk.RunAsync(
            """
            import { Hyperspace } from '@hyperspace/sdk'
            const hyperspace = new Hyperspace()
            for await (const { data } of hyperspace.gossip.subscribe('tests/sdk')) {
              console.log(JSON.stringify(Buffer.from(data, 'base64').toString()))
              break
            }
            """,
            network.Data
        );
        await Eventually.PollAsync(
            async () =>
            {
                await network.Provider.Api.CallAsync("gossip.publish", new JsonObject { ["topic"] = "tests/sdk", ["data"] = "aGVsbG8=" });
                return listening.IsCompleted;
            },
            heard => heard
        );
        Assert.Equal("hello", (await listening).GetValue<string>());
    }

    [ThoroughFact]
    public async Task Autostart_starts_one_peer_and_stops_it_when_the_client_is_disposed()
    {
        sdk.SkipIfUnavailable();
        var data = Directory.CreateTempSubdirectory("hyperspace-autostart-");
        try
        {
            var program = await sdk.CompileAsync(
                $$"""
                import { Hyperspace } from '@hyperspace/sdk'
                const options = {
                  autostart: ['--api-port', '0', '--listen', '/ip4/127.0.0.1/tcp/0'],
                  command: ['dotnet', '{{typeof(PeerProcess).Assembly.Location}}'],
                }
                let told: unknown[]
                {
                  // Both start one at the same moment, and get the same.
                  await using hyperspace = new Hyperspace(options)
                  await using other = new Hyperspace(options)
                  const peers = await Promise.all([hyperspace.node.info(), other.node.info()])
                  await using session = await hyperspace.state.begin({ budget: { max: 1 } })
                  told = [peers[0].peerId === peers[1].peerId, session.status, (await other.state.get(session.id)).id === session.id]
                }
                const gone = await new Hyperspace().node.info().catch(error => error.code)
                console.log(JSON.stringify([...told, gone]))
                """
            );
            Assert.Equal("""[true,"active",true,"NO_PEER"]""", (await sdk.RunAsync(program[0], data.FullName)).ToJsonString());
        }
        finally
        {
            data.Delete(recursive: true);
        }
    }

    private async Task RunInBridgePackageAsync(string command, params string[] arguments)
    {
        sdk.SkipIfUnavailable();
        var folder = Path.GetFullPath(Path.Combine(TypeScriptSdk.Source, "..", "bridge"));
        var missing = await NpmFolder.InstallAsync("anvil") ?? await NpmFolder.InstallAsync(folder);
        Skip.If(missing is not null, missing);
        TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(folder, network.Data, command, arguments));
    }
}
