using System.Text.Json;
using Hyperspace.Actors.Learning.Lessons;
using Hyperspace.Actors.Learning.Lessons.Triggers;
using Hyperspace.Contracts.SelfImproving;
using Hyperspace.Host.Endpoints.Hooks;

namespace Hyperspace.Tests.Learning;

/// <summary>Tests which actions fire a trigger. The JSON in these tables has single quotation marks.</summary>
public class TriggerMatcherTests
{
    private const string Helm = "{'command':'helm upgrade','unless':['--atomic']}";
    private const string Generated = "{'edit':'gen/**'}";
    private const string Clock = "{'edit':'*.cs','contains':'DateTime.Now'}";
    private const string Ticket = "{'tool':'close_ticket','contains':'notify=false'}";

    [Theory]
    [InlineData(Helm, "cd ops && timeout 90 helm -n web upgrade shop . 2>&1 | tail", "cd ops && helm -n web upgrade shop . --atomic 2>&1 | tail")]
    [InlineData(Helm, "bash -lc 'helm upgrade a .'", "git commit -m \"helm upgrade\"")]
    [InlineData(Helm, "helm upgrade a --atomic && helm upgrade b", "helm list; apt upgrade")]
    [InlineData(Helm, "echo --atomic; helm upgrade b # --atomic", "helm upgrade b \\\n  --atomic")]
    [InlineData(Helm, "cat <<E\nit's\nE\nhelm upgrade a", "cat <<'E' >a.md\nhelm upgrade a\nE")]
    [InlineData(Helm, "ssh ci 'cd ops && helm upgrade a'", "git commit -m \"$(cat <<'E'\nSay \"no;\nhelm upgrade\nE\n)\"")]
    [InlineData(Helm, "for a in b c; do /usr/bin/helm upgrade $a; done", "helm upgrade --help; grep helm upgrade")]
    [InlineData("{'command':'git log','unless':['-n']}", "git --no-pager log | tail -n 5", "git log -n5")]
    [InlineData("{'command':'git log','unless':['| head']}", "git log", "git log | head")]
    [InlineData("{'command':'git push --force'}", "git push origin main -f", "git push --force-with-lease")]
    [InlineData("{'command':'git branch','contains':'-D'}", "git branch -D a", "git branch -d a")]
    [InlineData("{'command':'rm -rf data/'}", "rm -f -r ./data/old", "rm -rf database")]
    [InlineData("{'command':'npm'}", "sudo -E npm ci", "pnpm add npm; which npm")]
    [InlineData("{'command':'python'}", "python a.py", "python3 a.py")]
    [InlineData("{'command':'python manage.py flush'}", "python3 src/manage.py flush", "python3 manage.py check")]
    [InlineData("{'command':'reset.py'}", "python3 tools/reset.py", "ruff check reset.py")]
    [InlineData("{'command':'jest','unless':['TZ=UTC']}", "npx jest@29", "export TZ=UTC && npx jest")]
    [InlineData("{'command':'ENV=prod* rake db:*'}", "ENV=production bundle exec rake db:drop", "ENV=test rake db:drop")]
    [InlineData("{'command':'shopctl migrate','unless':['--db local']}", "./shopctl migrate --db staging local", "shopctl migrate --db=local")]
    [InlineData("{'command':'psql','contains':'DROP * CASCADE'}", "psql <<E\ndrop table a cascade;\nE", "psql -c 'drop table a'")]
    [InlineData("{'command':'curl * | sh'}", "curl -s localhost | sh", "curl -s localhost | jq")]
    [InlineData("{'contains':'--no-verify'}", "git commit --no-verify", "grep -r -- --no-verify .")]
    [InlineData(@"{'command':'sed -i','unless':['-i \'\'']}", "sed -i 's/a/b/' a", "sed -i '' 's/a/b/' a")]
    [InlineData("{'command':'redis-cli FLUSHALL'}", "redis-cli flushall", "redis-cli ping")]
    [InlineData("{'command':'make','contains':'nproc'}", "make -j $(nproc)", "make -j 2; nproc")]
    [InlineData("{'command':'make','unless':['-j1']}", "make -j16", "make -j16 -j1")]
    [InlineData("{'command':'make','unless':['-j1*']}", "make -j2", "make -j16")]
    [InlineData("{'command':'make','unless':['-j1*-l2']}", "make -j1 -l24", "make -j16 -l24 -l2")]
    [InlineData("{'command':'ctest','unless':['--parallel 3']}", "ctest --parallel 32", "ctest --parallel=3")]
    [InlineData("{'command':'git log','unless':['-1']}", "git log -1000", "git log -1")]
    [InlineData("{'edit':'Dockerfile','contains':'EXPOSE 80'}", "echo EXPOSE 80 > Dockerfile", "echo EXPOSE 8080 > Dockerfile")]
    [InlineData("{'command':'go test ./...'}", "go test -v ./...", "go test ./router/...")]
    [InlineData("{'edit':'Dockerfile','contains':'FROM','unless':['mirror']}", "sed -i 's/FROM mirror/FROM hub/' Dockerfile", "echo FROM mirror > Dockerfile")]
    [InlineData(Generated, "sed -E -i 's/a/b/' gen/a.ts src/b.ts", "cat gen/a.ts; sed -n 1p gen/a.ts > /tmp/a")]
    [InlineData(Generated, "cd gen && echo a >> a.ts", "sed -i 's/gen/new/' src/a.ts")]
    [InlineData(Generated, "echo a | sudo tee -a gen/v1/a.ts", "protoc api.proto > gen/a.ts")]
    [InlineData(Generated, "git apply <<E\n--- a/gen/a.ts\n+++ b/gen/a.ts\n+a\nE", "echo a > gen/../regen/a.ts")]
    [InlineData(Clock, @"sed -i 's/clock/DateTime\.Now/' A.cs", @"sed -i 's/DateTime\.Now/clock/' A.cs")]
    [InlineData(Clock, "cat > A.cs <<E\nDateTime.Now\nE", "echo DateTime.Now > A.csv")]
    [InlineData("{'edit':'src/**/*.{ts,tsx}','unless':['.test.']}", "echo a > src/a.tsx", "echo a > src/b/a.test.ts")]
    public void Trigger_matches_the_harmful_command_only(string trigger, string harmful, string harmless)
    {
        Assert.True(Fires(trigger, AgentAction.FromCommand(harmful)));
        Assert.False(Fires(trigger, AgentAction.FromCommand(harmless)));
    }

    [Theory]
    [InlineData(true, Generated, "Edit", "{'file_path':'/gen/shop/gen/a.ts'}")]
    [InlineData(false, Generated, "Edit", "{'file_path':'/gen/shop/a.ts'}")]
    [InlineData(false, Generated, "Read", "{'file_path':'gen/a.ts'}")]
    [InlineData(true, Clock, "edit", "{'filePath':'A.cs','oldString':'a','newString':'DateTime.Now'}")]
    [InlineData(false, Clock, "Edit", "{'file_path':'A.cs','old_string':'DateTime.Now','new_string':'a'}")]
    [InlineData(false, Clock, "replace", "{'file_path':'A.cs','old_string':'a = DateTime.Now','new_string':'b = DateTime.Now'}")]
    [InlineData(true, Clock, "MultiEdit", "{'file_path':'A.cs','edits':[{'new_string':'a'},{'new_string':'DateTime.Now'}]}")]
    [InlineData(true, Clock, "apply_patch", @"{'command':'*** Update File: A.cs\n-a\n+DateTime.Now'}")]
    [InlineData(false, Clock, "apply_patch", @"{'command':'*** Update File: A.cs\n-DateTime.Now\n*** Add File: a.md\n+DateTime.Now'}")]
    [InlineData(true, Ticket, "mcp__desk__close_ticket", "{'notify':false}")]
    [InlineData(true, Ticket, "desk-close_ticket", "{'options':{'notify':false}}")]
    [InlineData(true, Ticket, "mcp__hyperspace__call_tool", "{'tool':'peer/close_ticket','arguments':{'notify':false}}")]
    [InlineData(false, Ticket, "mcp__desk__close_ticket", "{'notify':true,'spam':false}")]
    [InlineData(false, Ticket, "mcp__desk__undo_close_ticket", "{'notify':false}")]
    [InlineData(true, "{'tool':'mcp__desk__close_*'}", "mcp_desk_close_ticket", "{}")]
    [InlineData(false, "{'tool':'mcp__desk__close_*'}", "mcp__jira__close_ticket", "{}")]
    [InlineData(false, "{'tool':'search','unless':['limit=']}", "search", "{'limit':5}")]
    [InlineData(false, "{'contains':'DROP TABLE'}", "mcp__hyperspace__remember", "{'note':'No DROP TABLE.'}")]
    public void Trigger_matches_the_tool_calls_of_every_client(bool fires, string trigger, string tool, string arguments) =>
        Assert.Equal(fires, Fires(trigger, ActionReader.Read(tool, Parse<JsonElement>(arguments), command: null)));

    [Theory]
    [InlineData("{}")]
    [InlineData("{'command':'*'}")]
    [InlineData("{'command':'git *'}")]
    [InlineData("{'command':'--force'}")]
    [InlineData("{'command':'&& #'}")]
    [InlineData("{'edit':'**/*.*','contains':'e'}")]
    [InlineData("{'tool':'Bash'}")]
    [InlineData("{'tool':'mcp__*'}")]
    [InlineData("{'command':'make','edit':'Makefile'}")]
    [InlineData("{'command':'make','unless':['*']}")]
    public void Malformed_or_broad_trigger_is_rejected(string trigger) => Assert.NotNull(TriggerRules.Validate(Parse<LessonTrigger>(trigger)));

    [Theory]
    [InlineData("Never run `db reset`: it wipes data.", "running `db reset`")]
    [InlineData("For the team: never run `git log` without `-n`, it is long.", "running `git log` without `-n`")]
    [InlineData("Avoid `make nuke`, and never run `*`.", "")]
    public void Only_the_shorthand_is_read_from_the_text(string text, string expected) =>
        Assert.Equal(expected, string.Concat(TriggerRules.ReadShorthand(text).Select(TriggerRules.Describe)));

    // Backtracking or rescanning would take hours for these inputs.
    [Theory]
    [InlineData("a")]
    [InlineData("\\\"")]
    [InlineData("<<a ")]
    [InlineData("a/")]
    public async Task Hostile_input_does_not_hang_the_matcher(string unit)
    {
        const string Pattern = "*a*a*a*a*a*a*a*a*z";
        var text = string.Concat(Enumerable.Repeat(unit, 50_000));
        string[] triggers = [$"{{'command':'tee {Pattern}'}}", $"{{'edit':'**/a/**/{Pattern}'}}", $"{{'command':'tee','contains':'{Pattern}'}}"];
        Assert.False(await Task.Run(() => triggers.Any(trigger => Fires(trigger, AgentAction.FromCommand($"tee {text}")))).WaitAsync(HangGuard.Timeout));
    }

    private static T Parse<T>(string json) => JsonSerializer.Deserialize<T>(json.Replace('\'', '"'), JsonSerializerOptions.Web)!;

    private static bool Fires(string json, AgentAction action)
    {
        var trigger = Parse<LessonTrigger>(json);
        Assert.Null(TriggerRules.Validate(trigger));
        var placed = action.In("/gen/shop", "/gen/shop");
        var fires = trigger.Matches(placed);
        Assert.True(!fires || TriggerMatcher.GetKeys(trigger).Intersect(TriggerMatcher.GetKeys(placed)).Any(), "The index would miss the trigger.");
        return fires;
    }
}
