using Hyperspace.Client;

namespace Hyperspace.Tests.CommandLine;

public class LocalToolsOptionTests
{
    [Theory]
    [InlineData("/home/ada/project", true)]
    [InlineData("/srv/data", true)]
    [InlineData("/home/ada2", true)]
    [InlineData("/home/ada", false)]
    [InlineData("/home", false)]
    [InlineData("/", false)]
    public void Working_directory_is_allowed_by_default_unless_it_contains_the_home_directory(string current, bool isOpen) =>
        Assert.Equal(isOpen ? current : null, HyperspaceClientOptions.WorkingFolder(current, "/home/ada"));
}
