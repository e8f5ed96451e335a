using Hyperspace.Actors.Runtime.Common;
using Hyperspace.Actors.Runtime.Search;
using Hyperspace.Tests.Memory;

namespace Hyperspace.Tests.Search;

public class SearchTokenizerTests
{
    [Theory]
    [InlineData("user name", "Call getUserName first")]
    [InlineData("getusername", "Call getUserName first")]
    [InlineData("server", "HTTPServer hangs")]
    [InlineData("c++", "Written in C++17")]
    [InlineData("c#", "We use C#.")]
    [InlineData("Will", "Will owns the billing service")]
    [InlineData("Who is Will?", "Ask Will about it")]
    [InlineData("Don", "Don approves refunds")]
    [InlineData("IT", "Ask IT for a laptop")]
    [InlineData("猫", "我的猫很可爱")]
    [InlineData("猫在哪里", "我的猫很可爱")]
    [InlineData("서울", "서울에서 회의가 있습니다")]
    [InlineData("회의는", "서울에서 회의가 있습니다")]
    [InlineData("고양이", "고양이가 잔다")]
    [InlineData("docker", "Docker를 설치")]
    [InlineData("ข้าว", "ฉันชอบกินข้าวผัด")]
    [InlineData("किताब", "यह किताब है")]
    public void Query_shares_a_term_with_a_text_that_contains_it(string query, string text) => Assert.True(SharesTerm(query, text));

    [Theory]
    [InlineData("C", "Written in C++ and C#")]
    [InlineData("C++", "Written in C and C#")]
    [InlineData("C#", "Written in C and C++")]
    [InlineData("Will", "Will it rain? It will, and we are willing.")]
    [InlineData("Don", "Don't retry")]
    [InlineData("ask IT", "It broke it")]
    [InlineData("the US", "use it")]
    [InlineData("狗", "我的猫很可爱")]
    [InlineData("부산에서", "서울에서")]
    [InlineData("น้ำ", "ฉันชอบกินข้าวผัด")]
    [InlineData("किताब", "कुत्ता")]
    public void Query_shares_no_term_with_a_text_that_only_resembles_it(string query, string text) => Assert.False(SharesTerm(query, text));

    [Theory]
    [InlineData("résumé", "re\u0301sume\u0301")]
    [InlineData("Việt", "Vie\u0323\u0302t")]
    [InlineData("йогурт", "и\u0306огурт")]
    [InlineData("καφές", "καφε\u0301ς")]
    [InlineData("한글", "\u1112\u1161\u11AB\u1100\u1173\u11AF")]
    [InlineData("ガパ", "カ\u3099ハ\u309A")]
    [InlineData("データ", "ﾃﾞｰﾀ")]
    [InlineData("api 404", "ＡＰＩ　４０４")]
    [InlineData("config file", "con\uFB01g \uFB01le")]
    [InlineData("database", "data\u00ADbase")]
    public void Equivalent_Unicode_spellings_have_the_same_terms(string usual, string variant)
    {
        Assert.NotEmpty(SearchTokenizer.GetQueryTerms(usual));
        Assert.Equal(SearchTokenizer.GetQueryTerms(usual), SearchTokenizer.GetQueryTerms(variant));
    }

    [Fact]
    public void Terms_of_ordinary_words_are_the_hashes_that_earlier_versions_send() =>
        Assert.Equal(
            ((string[])["run", "cafe", "getusernam", "привет", "苹果"]).Select(Fnv1a.Hash),
            SearchTokenizer.GetQueryTerms("Running café getUserName Привет 苹果").Take(5)
        );

    private static bool SharesTerm(string query, string text) => SearchTokenizer.GetQueryTerms(query).Any(SearchTokenizer.CountWords(text).Terms.ContainsKey);
}
