namespace Hyperspace.Tests.Interop.Sdks;

/// <summary>Extracts code samples verbatim from the project's announcement (<c>announcement.txt</c>).</summary>
internal static class Announcement
{
    private static readonly Lazy<string> Text = new(() => File.ReadAllText(Path.Combine(NpmFolder.PathOf(".."), "announcement.txt")));

    /// <summary>Returns the text between two markers, including both markers.</summary>
    /// <param name="first">The start marker, which must occur exactly once.</param>
    /// <param name="last">The end marker. The first occurrence after the start marker is used.</param>
    public static string Sample(string first, string last)
    {
        var start = Text.Value.IndexOf(first, StringComparison.Ordinal);
        Assert.True(
            start >= 0 && Text.Value.IndexOf(first, start + 1, StringComparison.Ordinal) < 0,
            $"Expected '{first}' to occur exactly once in the announcement."
        );
        var end = Text.Value.IndexOf(last, start, StringComparison.Ordinal);
        Assert.True(end > start, $"Expected '{last}' to occur after '{first}'.");
        return Text.Value[start..(end + last.Length)];
    }
}
