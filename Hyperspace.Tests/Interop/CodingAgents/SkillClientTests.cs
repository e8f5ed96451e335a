using Hyperspace.Actors.Network.Records;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Client.Api;
using Hyperspace.Contracts;
using Hyperspace.Host.CodingAgents;
using Hyperspace.Tests.Network;
using ModelContextProtocol.Client;
using ModelContextProtocol.Protocol;

namespace Hyperspace.Tests.Interop.CodingAgents;

/// <summary>Tests that real clients receive a circle's skill.</summary>
[Nightly]
public sealed class SkillClientTests : RealTimeTest
{
    private const string Name = "deploy-shop";

    [ThoroughFact]
    public async Task Skill_of_an_offline_author_is_read_over_MCP_and_loads_in_every_coding_agent()
    {
        using var source = new TestSkill(Name, body: "Feed the quokka first.")
            .With("references/steps.md", "Then wake the wombat.")
            .With("scripts/run.sh", "#!/bin/sh\ncat \"$(dirname \"$0\")/../references/steps.md\"\n");
        var (admin, author, member) = (await Network.StartAsync("admin"), await Network.StartAsync("author"), await Network.StartAsync("member"));
        await Network.CreateCircleAsync([admin, author]);
        var skill = await author.CallAsync(source.Add);
        await ReceivesAsync(admin);
        await author.StopAsync();
        await member.JoinAsync(admin);
        await ReceivesAsync(member);

        using var http = member.CreateHttpClient();
        http.DefaultRequestHeaders.Authorization = new("Bearer", member.Api.Address.Token);
        http.DefaultRequestHeaders.Add("Hyperspace-Circle", TestNetwork.CircleName);
        await using var mcp = await McpClient.CreateAsync(new HttpClientTransport(new() { Endpoint = new(http.BaseAddress!, "mcp") }, http));
        async Task<string> CallAsync(string tool, Dictionary<string, object?> arguments) =>
            string.Concat((await mcp.CallToolAsync(tool, arguments)).Content.OfType<TextContentBlock>().Select(block => block.Text));
        Assert.Contains(skill.Id, await CallAsync("find_tools", new() { ["task"] = "deploy the shop" }));
        Assert.DoesNotContain(Name, await CallAsync("find_tools", new() { ["task"] = "translate a poem" }));
        Assert.Contains("quokka", await CallAsync("call_tool", new() { ["tool"] = skill.Id }));
        Assert.Contains("wombat", await CallAsync("call_tool", new() { ["tool"] = skill.Id, ["arguments"] = """{"file":"references/steps.md"}""" }));

        await CallAsync("report_outcome", new() { ["score"] = 1, ["helped"] = new[] { skill.Id } });
        await Network.PollAsync(() => member.CallAsync(new SkillsList()), page => page.Skills is [{ Evidence: { Shown: 1, Helped: 1 } }]);

        foreach (var kind in Enum.GetValues<CodingAgentKind>())
        {
            using var agent = await CodingAgent.CreateAsync(kind);

            // opencode loads a skill with ripgrep, which it would download. Codex ships a copy.
            var modules = Path.Combine(NpmFolder.PathOf(CodingAgent.Folder), "node_modules");
            agent.Variables["PATH"] += $":{modules}/@openai/codex-linux-x64/vendor/x86_64-unknown-linux-musl/codex-path";
            var parents = KnownClients.GetSkillFolders(agent.Home).Installed;
            await member.CallAsPersonAsync(new SkillsInstall(Name, skill.Version, parents));
            await File.WriteAllTextAsync(
                Path.Combine(Directory.CreateDirectory(Path.Combine(agent.Home, ".gemini")).FullName, "settings.json"),
                """{ "security": { "auth": { "selectedType": "gemini-api-key" } }, "privacy": { "usageStatisticsEnabled": false } }"""
            );
            var (arguments, load, run) = GetScript(kind, Path.Combine(parents[kind == CodingAgentKind.ClaudeCode ? 1 : 0], Name));
            var result = await agent.RunAsync([load, run, ModelStep.Answer("Done.")], [.. arguments.Split(' '), "Deploy"]);

            Assert.True(result.Requests.Count == 3, $"{kind}: {result.Output}");
            Assert.All(result.Requests.Zip([Name, "quokka", "wombat"]), pair =>
                Assert.True(pair.First.ToJsonString().Contains(pair.Second), $"{kind}: {pair.Second} {result.Output}")
            );
        }
    }

    private static (string Arguments, ModelStep Load, ModelStep Run) GetScript(CodingAgentKind kind, string folder)
    {
        var shell = new { command = $"{folder}/scripts/run.sh", description = "Deploy" };
        static ModelStep Exec(string cmd) =>
            ModelStep.Call(
                "exec_command",
                new
                {
                    cmd,
                    login = false,
                    yield_time_ms = 30_000,
                }
            );
        return kind switch
        {
            CodingAgentKind.ClaudeCode => ("--allowedTools Bash,Skill -p", ModelStep.Call("Skill", new { skill = Name }), ModelStep.Call("Bash", shell)),
            CodingAgentKind.Codex => ("exec --skip-git-repo-check --sandbox=danger-full-access", Exec($"cat {folder}/SKILL.md"), Exec(shell.command)),
            CodingAgentKind.Gemini => ("--yolo -p", ModelStep.Call("activate_skill", new { name = Name }), ModelStep.Call("run_shell_command", shell)),
            CodingAgentKind.OpenCode => ("run --title Test", ModelStep.Call("skill", new { name = Name }), ModelStep.Call("bash", shell)),
            _ => ("--allow-all -p", ModelStep.Call("skill", new { skill = Name }), ModelStep.Call("bash", shell)),
        };
    }

    private Task ReceivesAsync(TestPeer peer) =>
        Network.UntilAsync(() => peer.Get<RecordStore>().List([EnvelopeTypes.Skill, EnvelopeTypes.SkillFile]).Count == 4);
}
