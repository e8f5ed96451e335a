using Hyperspace.Actors.Tools.Builtin;
using Hyperspace.Actors.Tools.Runners;
using Hyperspace.Contracts;
using Hyperspace.Contracts.Money;
using Hyperspace.Contracts.Tools;

namespace Hyperspace.Tests.Tools;

public class BuiltinRunnerTests
{
    [Fact]
    public async Task Stored_registration_of_a_removed_tool_loads_and_its_calls_are_refused()
    {
        const string configuration = """{"type":"builtin","tool":"table-query","folder":"/srv/sales"}""";
        var definition = new ToolDefinition("sales", "SQL over our sales figures.", [], "{}", Amount.Zero(Currency.Usdc));
        IToolRunner runner = new BuiltinRunner([]);

        runner.OnOffered(configuration);
        var refusal = await runner.PrepareAsync(definition, configuration, caller: null, CancellationToken.None);

        Assert.Equal(ErrorCodes.ToolNotFound, refusal?.Code);
        Assert.Contains("tools remove sales", refusal!.Message, StringComparison.Ordinal);
    }
}
