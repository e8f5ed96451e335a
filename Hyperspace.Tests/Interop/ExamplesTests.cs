namespace Hyperspace.Tests.Interop;

/// <summary>Runs the programs in <c>examples</c> with their documented commands.</summary>
[Collection(SdkCollection.Name)]
public sealed class ExamplesTests(TypeScriptSdk sdk)
{
    [ThoroughFact]
    public async Task Research_example_completes_its_plan_across_three_peers()
    {
        sdk.MustBeThere();
        var folder = Path.GetFullPath(Path.Combine(TypeScriptSdk.Source, "..", "..", "examples", "research"));
        var said = TypeScriptSdk.Good(await TypeScriptSdk.RunAsync(sdk.Folder, null, "npm", "start", "--silent", "--prefix", folder));
        Assert.Contains("write-answer  completed by C for 0.01 USDC in 2 attempts", said, StringComparison.Ordinal);
        Assert.Contains("completed for 0.018 of 0.05 USDC", said, StringComparison.Ordinal);
        Assert.Matches("(?s)After a crash.*Sources: .*docs/tasks.md", said);
    }
}
