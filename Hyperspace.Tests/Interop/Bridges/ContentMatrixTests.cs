using System.Text.Json;
using System.Text.Json.Nodes;
using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Tests.Network;

namespace Hyperspace.Tests.Interop.Bridges;

/// <summary>
/// Sends each kind of content from each kind of provider on a seller through each interface of a buyer. The providers and clients in
/// <c>Interop/js/content-matrix</c> use the official SDKs.
/// </summary>
[Nightly]
public sealed class ContentMatrixTests(TypeScriptSdk sdk) : RealTimeTest, IClassFixture<TypeScriptSdk>
{
    private const decimal Price = 0.001m;
    private const int Kinds = 9;
    private const int Providers = 5;
    private const int Interfaces = 6;

    /// <summary>The combinations of provider and content that cannot exist, with the reason.</summary>
    private static readonly Dictionary<string, string> Excluded = new()
    {
        ["HTTP tool: text and data"] = "A response has one body, which is either JSON data or content blocks.",
        ["HTTP tool: text, data and file"] = "A response has one body, which is either JSON data or content blocks.",
        ["SDK function: text and data"] = "A function returns one value, which is either JSON data or strings and files.",
        ["SDK function: text, data and file"] = "A function returns one value, which is either JSON data or strings and files.",
        ["SDK worker: text and data"] = "A handler returns one value, which is either JSON data or strings and files.",
        ["SDK worker: text, data and file"] = "A handler returns one value, which is either JSON data or strings and files.",
    };

    [ThoroughFact]
    public async Task Every_kind_of_content_arrives_unchanged_through_every_interface_and_each_call_is_paid_once()
    {
        sdk.SkipIfUnavailable();
        foreach (var folder in (string[])["a2a", "agent-protocol", "mcp", "agent-clients"])
        {
            var missing = await NpmFolder.InstallAsync(folder);
            Skip.If(missing is not null, missing);
        }

        var peers = await Network.StartCircleAsync(2);
        var endpoints = peers.Select(member => new { url = member.Process.Api, token = File.ReadAllText(member.Process.TokenFile) });
        object[] arguments = [.. endpoints, Price, Excluded.Keys];
        string[] command = ["run.mjs", sdk.Folder, .. arguments.Select(value => JsonSerializer.Serialize(value))];
        var cells = JsonNode.Parse(TypeScriptSdk.AssertSuccess(await TypeScriptSdk.RunAsync(NpmFolder.PathOf("content-matrix"), null, "node", command)))!;

        Assert.Equal(((Kinds * Providers) - Excluded.Count) * Interfaces, cells.AsArray().Count);
        var faults = cells.AsArray().Select(cell => DescribeFault(cell!)).OfType<string>().ToList();
        Assert.True(faults.Count == 0, string.Join('\n', faults));
    }

    private static string? DescribeFault(JsonNode cell)
    {
        // A question and its answer are two calls.
        var expectedCalls = cell["kind"]!.ToString() == "question" ? 2 : 1;
        var (calls, paid) = (cell["calls"]!.GetValue<int>(), cell["paid"]!.GetValue<decimal>());
        return JsonNode.DeepEquals(cell["sent"], cell["received"]) && (calls, paid) == (expectedCalls, expectedCalls * Price)
            ? null
            : $"{cell["kind"]} from {cell["provider"]} through {cell["via"]}: {calls} calls, {paid} USDC paid, "
                + $"received {Truncation.ToBytes(cell["received"]!.ToJsonString(), 400)}";
    }
}
