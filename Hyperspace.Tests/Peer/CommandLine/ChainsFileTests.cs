using Hyperspace.Actors.Micropayments.Chain;
using Hyperspace.Host.Common;

namespace Hyperspace.Tests.CommandLine;

public class ChainsFileTests
{
    private const string Token = """{"address":"0x1111111111111111111111111111111111111111","name":"T","version":"1","currency":"USDC"}""";

    [Fact]
    public void Built_in_chains_use_their_default_token_and_custom_chains_specify_one()
    {
        Environment.SetEnvironmentVariable("HYPERSPACE_TEST_RPC", "https://node.example/v2/key");
        var chains = ChainsFile.Parse(
            $$"""
            {"chains": [ // the preferred one first
              {"chain": "Base", "rpcUrl": "env:HYPERSPACE_TEST_RPC", "escrow": "0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed", "maxFeeGwei": 2},
              {"chain": "arbitrum", "rpcUrl": "http://127.0.0.1:1"},
              {"chain": "mine", "chainId": 31337, "rpcUrl": "http://127.0.0.1:2", "confirmations": 0, "token": {{Token}}},
            ]}
            """,
            "f"
        );
        Assert.Equal(["base", "arbitrum", "mine"], chains.Select(c => c.Name));
        Assert.Equal([8453UL, 42161, 31337], chains.Select(c => c.ChainId));
        Assert.Equal("https://node.example/v2/key", chains[0].RpcUrl.ToString());
        Assert.Equal("0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913", EvmAddress.Checksummed(chains[0].Token.Address.Span));
        Assert.Equal("0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAed", EvmAddress.Checksummed(chains[0].Escrow!.Value.Span));
        Assert.Equal(2_000_000_000UL, chains[0].MaxFeePerGasWei);
        Assert.Equal("0xaf88d065e77c8cC2239327C5EDb3A432268e5831", EvmAddress.Checksummed(chains[1].Token.Address.Span));
        Assert.Equal((0, null), (chains[2].Confirmations, chains[2].Escrow));
    }

    [Theory]
    [InlineData("none", "secret", "needs a facilitatorUrl")]
    [InlineData("http://user:password@127.0.0.1:1", "secret", "cannot be combined")]
    [InlineData("http://127.0.0.1:1", "secret\\nHost: other", "printable ASCII")]
    public void Unusable_facilitator_token_is_rejected_without_being_shown(string url, string token, string problem)
    {
        var text = $$"""{"chains": [{"chain": "base", "facilitatorUrl": "{{url}}", "facilitatorToken": "{{token}}"}]}""";

        var message = Assert.Throws<CommandException>(() => ChainsFile.Parse(text, "f")).Message;

        Assert.Contains(problem, message, StringComparison.Ordinal);
        Assert.DoesNotContain("secret", message, StringComparison.Ordinal);
    }

    [Fact]
    public void Built_in_chain_defaults_to_the_batch_escrow_and_no_facilitator()
    {
        var chain = Assert.Single(ChainsFile.Parse("""{"chains":[{"chain":"base-sepolia"}]}""", "f"));
        Assert.Equal(
            (84532UL, "USDC", true, null, TimeSpan.FromDays(7)),
            (chain.ChainId, chain.Token.Name, chain.UsesBatchEscrow, chain.FacilitatorUrl, chain.WithdrawDelay)
        );
    }

    [Fact]
    public void Tests_cannot_reach_a_built_in_url() =>
        Assert.All(KnownChains.All.SelectMany(chain => (Uri?[])[chain.RpcUrl, chain.FacilitatorUrl]).OfType<Uri>(), url => Assert.True(url.IsLoopback));

    [Theory]
    [InlineData("""{""", "not valid JSON")]
    [InlineData("""{}""", "chains must be an array")]
    [InlineData("""{"chain":[]}""", "Unknown member 'chain'. Did you mean 'chains'?")]
    [InlineData("""{"chains":[1]}""", "chains[0]: expected a JSON object")]
    [InlineData("""{"chains":[{"chain":"a1"}]}""", "rpcUrl is missing")]
    [InlineData("""{"chains":[{"chain":"base","facilitatorUrl":"key-123"}]}""", "facilitatorUrl must be an http")]
    [InlineData("""{"chains":[{"chain":"base","batchEscrow":"no"}]}""", "true or false")]
    [InlineData("""{"chains":[{"chain":"base","withdrawDelay":"14m"}]}""", "from 15m to 30d")]
    [InlineData("""{"chains":[{"chain":"base","withdrawDelay":"31d"}]}""", "from 15m to 30d")]
    [InlineData("""{"chains":[{"chain":"base","withdrawDelay":"900"}]}""", "from 15m to 30d")]
    [InlineData("""{"chains":[{"chain":"base","payout":"0x0000000000000000000000000000000000000000"}]}""", "zero address")]
    [InlineData("""{"chains":[{"chain":"base","payout":"0x833589fCD6eDb6E08f4c7C32D4f71b54bdA02913"}]}""", "token contract")]
    [InlineData("""{"chains":[{"chain":"base","payout":"0x4020074e9dF2ce1deE5A9C1b5c3f541D02a10003"}]}""", "escrow contract")]
    [InlineData("""{"chains":[{"chain":"base","rpcUrl":"key-123"}]}""", "rpcUrl must be an http")]
    [InlineData("""{"chains":[{"chain":"base","rpcUrl":"env:HYPERSPACE_TEST_UNSET"}]}""", "HYPERSPACE_TEST_UNSET")]
    [InlineData("""{"chains":[{"chain":"base","rpcUrl":"http://a","chainId":1}]}""", "the ID of base is 8453")]
    [InlineData("""{"chains":[{"chain":"base","rpcUrl":"http://a","escrow":"0x5aAeb6053F3E94C9b9A09f33669435E7Ef1BeAeD"}]}""", "checksum")]
    [InlineData("""{"chains":[{"chain":"base","rpcUrl":"http://a","escrow":"0x12"}]}""", "not a valid address")]
    [InlineData("""{"chains":[{"chain":"base","rpcUrl":"http://a","confirmations":-1}]}""", "confirmations")]
    [InlineData("""{"chains":[{"chain":"base","rpcUrl":"http://a","confirmations":1.5}]}""", "confirmations")]
    [InlineData("""{"chains":[{"chain":"base","rpcUrl":"http://a","escrwo":"0x"}]}""", "Unknown member 'escrwo'. Did you mean 'escrow'?")]
    [InlineData("""{"chains":[{"chain":"a1","rpcUrl":"http://a"}]}""", "token is missing")]
    [InlineData("""{"chains":[{"chain":"x","rpcUrl":"http://a"}]}""", "chainId is missing")]
    [InlineData("""{"chains":[{"chain":"x","chainId":0,"rpcUrl":"http://a"}]}""", "chainId must be an integer")]
    [InlineData("""{"chains":[{"chain":"base","rpcUrl":"http://a"},{"chain":"base","rpcUrl":"http://b"}]}""", "listed more than once")]
    public void Invalid_file_is_reported_in_one_line_without_echoing_the_url(string text, string named)
    {
        var wrong = Assert.Throws<CommandException>(() => ChainsFile.Parse(text, "f"));
        Assert.Contains(named, wrong.Message, StringComparison.Ordinal);
        Assert.DoesNotContain("key-123", wrong.Message, StringComparison.Ordinal);
        Assert.DoesNotContain('\n', wrong.Message);
    }

    [Fact]
    public void Default_file_is_optional_but_an_explicit_file_must_exist()
    {
        var directory = Directory.CreateTempSubdirectory("hyperspace-chains-").FullName;
        try
        {
            Assert.Empty(ChainsFile.Read(null, directory));
            Assert.Throws<CommandException>(() => ChainsFile.Read(Path.Combine(directory, "no.json"), directory));
            File.WriteAllText(Path.Combine(directory, ChainsFile.Name), """{"chains":[{"chain":"base","rpcUrl":"http://127.0.0.1:1"}]}""");
            Assert.Single(ChainsFile.Read(null, directory));
        }
        finally
        {
            Directory.Delete(directory, recursive: true);
        }
    }
}
