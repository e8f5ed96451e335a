using System.Text.RegularExpressions;

namespace Hyperspace.Actors.Learning.Privacy;

/// <summary>Recognizes the tools whose results and errors can hold the text of web pages.</summary>
public static partial class WebTools
{
    /// <summary>Returns whether a tool's name suggests that it reads web pages.</summary>
    public static bool Contains(string name) => Name().IsMatch(name);

    [GeneratedRegex(
        @"web[_.-]?(?:fetch|search|research|read|run)|(?:^|[_.])fetch(?:_url)?$|http_get|browse|puppeteer|scrape|crawl|tavily|context7",
        RegexOptions.IgnoreCase
    )]
    private static partial Regex Name();
}
