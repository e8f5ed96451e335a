namespace Hyperspace.Tests.Interop.Guides;

/// <summary>Runs the programs in <c>examples</c> with their documented commands.</summary>
[Collection(SdkCollection.Name)]
[Nightly]
public sealed class ExamplesTests(TypeScriptSdk sdk)
{
    [ThoroughFact]
    public async Task Research_example_completes_its_plan_across_three_peers()
    {
        sdk.SkipIfUnavailable();
        var folder = Path.GetFullPath(Path.Combine(TypeScriptSdk.Source, "..", "..", "examples", "research"));
        var output = TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(sdk.Folder, null, "npm", "start", "--silent", "--prefix", folder));
        Assert.Contains("write-answer  completed by C for 0.01 USDC in 2 attempts", output, StringComparison.Ordinal);
        Assert.Contains("completed for 0.018 of 0.05 USDC", output, StringComparison.Ordinal);
        Assert.Matches("(?s)After a crash.*Sources: .*docs/tasks.md", output);
    }
}
