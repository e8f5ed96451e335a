using System.Text.Json.Nodes;

namespace Hyperspace.Tests;

/// <summary>Checks the files from which npm and pip install the SDKs.</summary>
public class PackageManifestTests
{
    [Fact]
    public void Root_manifest_installs_the_same_package_as_the_folder_of_the_sdk()
    {
        var root = JsonNode.Parse(Read("package.json").Replace("./sdk/typescript/", "./", StringComparison.Ordinal))!;
        var sdk = JsonNode.Parse(Read("sdk/typescript/package.json"))!;
        Assert.All(["name", "version", "engines", "main", "types", "exports", "dependencies", "peerDependencies", "peerDependenciesMeta"], name =>
            Assert.Equal(sdk[name]?.ToJsonString(), root[name]?.ToJsonString())
        );
    }

    [Theory]
    [InlineData("typescript")]
    [InlineData("python")]
    [InlineData("bridge")]
    public void Readme_of_a_package_links_to_no_file_outside_it(string package) =>
        Assert.DoesNotContain("](../", Read($"sdk/{package}/README.md"), StringComparison.Ordinal);

    private static string Read(string path) => File.ReadAllText(Repository.PathOf(path));
}
