using Hyperspace.Host.Cli.Options;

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
    public void The_working_directory_is_open_unless_it_holds_all_that_a_user_has(string current, bool isOpen) =>
        Assert.Equal(isOpen ? [current] : [], LocalToolsOption.DefaultFolders(current, "/home/ada"));
}
