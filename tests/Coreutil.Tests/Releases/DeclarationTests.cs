using Coreutil.Tests.Shared;

namespace Coreutil.Tests.Releases;

/// <summary>A script that works with the last release must keep working (tests/releases/README.md).</summary>
public sealed class DeclarationTests : IDisposable
{
    private const string ListFile = "declarations.txt";

    private readonly string _directory = Directory.CreateTempSubdirectory("coreutil-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task No_command_flag_setting_or_declared_field_of_a_release_is_lost()
    {
        var settings = await new DeclaredSettings(_directory).ListAsync();

        ReleaseLists.AssertNothingIsLost(Repository.Root, ListFile, [.. DeclaredCommands.List(), .. settings, .. DeclaredFields.List()]);
    }

    [Fact]
    public void A_lost_entry_fails_with_its_release_and_a_new_entry_passes()
    {
        string release = Directory.CreateDirectory(Path.Combine(_directory, "tests", "releases", "first")).FullName;
        File.WriteAllText(Path.Combine(release, ListFile), "# A comment\napplet etcd\nflag etcd --name VALUE\n");

        ReleaseLists.AssertNothingIsLost(_directory, ListFile, ["applet etcd", "applet new", "flag etcd --name VALUE"]);
        var failure = Record.Exception(() => ReleaseLists.AssertNothingIsLost(_directory, ListFile, ["applet etcd", "flag etcd --name"]));

        Assert.EndsWith(
            "first/declarations.txt has these entries, and today's program does not:\nflag etcd --name VALUE",
            failure?.Message,
            StringComparison.Ordinal);
    }
}
