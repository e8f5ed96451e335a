using System.Text.Json.Nodes;
using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Actors.Runtime.Configuration;
using Hyperspace.Contracts;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.CommandLine;

public sealed class ChainSettingsTests : IDisposable
{
    private const string Address = "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed";

    private readonly string _data = Directory.CreateTempSubdirectory("hyperspace-chains-").FullName;

    private string FilePath => Path.Combine(_data, ChainsFile.Name);

    public void Dispose() => Directory.Delete(_data, recursive: true);

    [Theory]
    [InlineData("""{"chain":"arbitrum"}""", "chain base")]
    [InlineData("""{"chain":"base"}""", "an escrow of base")]
    [InlineData($$"""{"chain":"base","escrow":"{{Address}}","batchEscrow":false}""", "an escrow of base")]
    [InlineData($$"""{"chain":"base","token":{"address":"{{Address}}","name":"T","version":"1"},"escrow":"{{Address}}"}""", "the token of base")]
    public void Update_that_could_strand_funds_is_refused(string entry, string removed)
    {
        var before = Parse($$"""{"chain":"base","escrow":"{{Address}}"}""");
        using var chains = new EvmChains(new PeerOptions { DataDirectory = _data, Chains = before });

        var refusal = chains.Update(Parse(entry));

        Assert.Equal(ErrorCodes.Conflict, refusal?.Code);
        Assert.Contains(removed, refusal!.Message, StringComparison.Ordinal);
        Assert.Same(before, chains.All);
    }

    [Fact]
    public void Update_replaces_a_node_only_if_its_url_changes()
    {
        using var chains = new EvmChains(new PeerOptions { DataDirectory = _data, Chains = Parse("""{"chain":"base"},{"chain":"arbitrum"}""") });
        var (kept, replaced) = (chains.FindNode(8453), chains.FindNode(42161));

        Assert.Null(chains.Update(Parse($$"""{"chain":"base","payout":"{{Address}}"},{"chain":"arbitrum","rpcUrl":"http://127.0.0.1:2"}""")));

        Assert.Same(kept, chains.FindNode(8453));
        Assert.NotSame(replaced, chains.FindNode(42161));
        Assert.NotNull(chains.Find(8453)!.Options.PayoutAddress);
    }

    [Fact]
    public void Mainnet_is_refused_beside_a_testnet_and_after_its_removal()
    {
        Assert.Throws<CommandException>(() => ChainMode.Validate(Parse("""{"chain":"base"},{"chain":"base-sepolia"}"""), _data));

        ChainMode.Record(Parse("""{"chain":"base-sepolia"}"""), _data);
        File.WriteAllText(FilePath, """{"chains":[{"chain":"base"}]}""");

        Assert.Contains("test tokens", Assert.Throws<CommandException>(() => ChainsFile.Read(null, _data)).Message, StringComparison.Ordinal);
    }

    [Fact]
    public void Editor_keeps_environment_references_and_can_revert()
    {
        const string Original = """{"chains":[{"chain":"Base","rpcUrl":"env:HYPERSPACE_TEST_EDITED_RPC"}, /* a comment */]}""";
        Environment.SetEnvironmentVariable("HYPERSPACE_TEST_EDITED_RPC", "http://127.0.0.1:1/key");
        File.WriteAllText(FilePath, Original);
        var file = new ChainsFileEditor(FilePath, _data);

        file.GetOrAdd(KnownChains.Base)["payout"] = Address;
        file.Save();

        Assert.Equal(
            $$"""{"chains":[{"chain":"Base","rpcUrl":"env:HYPERSPACE_TEST_EDITED_RPC","payout":"{{Address}}"}]}""",
            JsonNode.Parse(File.ReadAllText(FilePath))!.ToJsonString()
        );
        Assert.True(OperatingSystem.IsWindows() || File.GetUnixFileMode(FilePath) == (UnixFileMode.UserRead | UnixFileMode.UserWrite));
        file.Revert();
        Assert.Equal(Original, File.ReadAllText(FilePath));
    }

    private static IReadOnlyList<ChainOptions> Parse(string entries) => ChainsFile.Parse($$"""{"chains":[{{entries}}]}""", "f");
}
