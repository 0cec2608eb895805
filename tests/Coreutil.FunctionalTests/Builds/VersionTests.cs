namespace Coreutil.FunctionalTests.Builds;

/// <summary>The version and the commit that a build gets (docs/reference/compatibility.md, "Releases").</summary>
public sealed class VersionTests : IDisposable
{
    private readonly TemporaryDirectory _directory = new();

    public void Dispose() => _directory.Dispose();

    [Theory]
    [InlineData("--version | cut -d' ' -f2")]
    [InlineData("--version | awk '{ print $2 }'")]
    [InlineData("node --version")]
    [InlineData("unitctl --version")]
    public async Task A_script_that_was_written_for_one_line_gets_only_the_version(string command)
    {
        string found = await Published.ShellAsync($"echo \"$('{Published.Binary}' {command})\"");

        Assert.Equal(await File.ReadAllTextAsync(Path.Combine(Published.Root, "VERSION")), found);
    }

    [Theory]
    [InlineData("git clone -q . tree", true)]
    [InlineData("git worktree add -q --detach tree", true)]
    [InlineData("git archive --prefix tree/ HEAD | tar -x", true)]
    [InlineData("git checkout-index --all --prefix tree/", false)]
    [InlineData("git checkout-index --all --prefix tree/; git init -q tree", false)]
    public async Task A_tree_names_its_own_commit_and_never_that_of_a_repository_around_it(string makeTree, bool isKnown)
    {
        Assert.SkipUnless((await Published.RunAsync("git", ["--version"])).ExitCode == 0, "git is not installed");
        string commit = await Published.ShellAsync($"""
            unset $(git rev-parse --local-env-vars)
            export GIT_CONFIG_GLOBAL=/dev/null
            cp --parents .gitattributes packaging/commit.sh {_directory.Path}
            cd {_directory.Path}
            echo '$Format:%H$' >packaging/archived-commit
            git init -q; git config user.name test; git config user.email test@localhost
            git add .; git commit -q -m first
            git rev-parse HEAD
            {makeTree}
            git commit -q --allow-empty -m second
            """);

        var found = await Published.RunAsync(_directory["tree/packaging/commit.sh"], []);

        Assert.Equal(new(0, isKnown ? commit : "unknown\n", ""), found);
    }
}
