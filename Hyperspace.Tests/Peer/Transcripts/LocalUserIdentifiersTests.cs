using Hyperspace.Host.Cli.Transcripts;

namespace Hyperspace.Tests.Transcripts;

public sealed class LocalUserIdentifiersTests
{
    [Theory]
    [InlineData(@"C:\work", true, true)]
    [InlineData("c:/work", true, true)]
    [InlineData("C:work", true, false)]
    [InlineData(@"\\host.invalid\share", true, false)]
    [InlineData(@"//host.invalid\share", true, false)]
    [InlineData(@"\/host.invalid\share", true, false)]
    [InlineData(@"/\host.invalid\share", true, false)]
    [InlineData(@"\??\UNC\host.invalid\share", true, false)]
    [InlineData("/", false, true)]
    [InlineData("/work", false, true)]
    [InlineData("//host.invalid/share", false, false)]
    [InlineData("", false, false)]
    public void Only_a_drive_or_a_single_slash_is_a_local_root(string path, bool isWindows, bool expected) =>
        Assert.Equal(expected, LocalUserIdentifiers.HasLocalRoot(path, isWindows));
}
