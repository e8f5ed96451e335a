using Hyperspace.Actors.Network.Indexing;
using Hyperspace.Actors.Tools.Definitions;
using Hyperspace.Actors.Tools.Discovery;
using static Hyperspace.Tests.Tools.ToolRegistryStateTests;

namespace Hyperspace.Tests.Tools;

public class DiscoveryTermsTests
{
    [Theory]
    [InlineData("github.listPullRequests", null)]
    [InlineData("pull request", null)]
    [InlineData("the repositories", null)]
    [InlineData("Kubernetes", null)]
    [InlineData("", "code-review")]
    [InlineData("", "help")]
    public void Provider_is_listed_under_every_term_of_a_matching_query(string query, string? tag)
    {
        var listed = DiscoveryTerms.ForProvider(
            [Tool("github.listPullRequests", "Lists them for a repository.", "code-review", "help")],
            [new DescribedCapability("skill", "deploy", "Deploys to Kubernetes.", [])]
        );
        var terms = DiscoveryTerms.ForQuery(query, tag is null ? [] : [tag]);
        Assert.NotEmpty(terms);
        Assert.Subset(listed.ToHashSet(), terms.ToHashSet());
    }

    [Fact]
    public void Long_query_is_reduced_to_its_distinctive_words() =>
        Assert.Equal(
            DiscoveryTerms.ForQuery("invoices translate spanish german", []),
            DiscoveryTerms.ForQuery("I need a tool that returns detailed information to translate my old German invoices into Spanish", [])
        );

    [Fact]
    public void Long_description_does_not_displace_the_terms_of_other_tools()
    {
        var verbose = Tool("a", string.Join(' ', Enumerable.Range(0, 300).Select(i => $"verylongword{i}")));
        var listed = DiscoveryTerms.ForProvider([verbose, Tool("zip", "Packs files.")], []);
        Assert.Equal(DiscoveryLimits.MaxProviderTerms, listed.Count);
        Assert.Subset(listed.ToHashSet(), DiscoveryTerms.ForQuery("zip pack file", []).ToHashSet());
    }

    [Fact]
    public void Providers_with_several_terms_or_a_rare_term_rank_first()
    {
        var (rare, common) = (new IndexKey(1), new IndexKey(2));
        List<TermPosting> postings = [.. Enumerable.Range(1, 100).Select(i => new TermPosting(common, new((uint)i))), new(rare, new(200)), new(rare, new(50))];
        Assert.Equal([50u, 200u, 1u], DiscoveryTerms.RankProviders(postings, salt: 0).Take(3).Select(provider => provider.Key.Value));
        Assert.Equal([50u, 200u, 7u], DiscoveryTerms.RankProviders(postings, salt: 7).Take(3).Select(provider => provider.Key.Value));
    }
}
