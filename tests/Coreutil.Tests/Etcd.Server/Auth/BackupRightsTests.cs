using System.Text.RegularExpressions;
using Coreutil.Tests.Etcdctl3;

namespace Coreutil.Tests.Etcd.Server.Auth;

// docs/reference/security.md, The keys of fleet are root.
public sealed partial class BackupRightsTests : Etcdctl3Bench
{
    [Fact]
    public async Task Only_a_caller_who_may_save_a_snapshot_gets_passwords_and_the_signing_key()
    {
        await StartAsync();
        await CtlAsync(Own, "user add root:pw", "user add team/ann:pw", "user add bot --no-password", "put k v");
        string[] credentials = await BackUpAsync(Own, "open", warning: "^$");
        Assert.Equal(3, credentials.Length);
        var socket = new Uri($"unix://{PathOf("root.sock")}");
        await Member.StartAsync(Config with { ProtectedKeys = ["/fleet"], ListenClientUrls = [Own, socket] });

        Assert.Equal(credentials, await BackUpAsync(socket, "root", warning: "^$"));
        Assert.Empty(credentials.Intersect(await BackUpAsync(Own, "user", warning: "lacks the passwords")));

        await Member.StartAsync(Config with { DataDirectory = PathOf("user"), ForcesNewCluster = true });
        await CtlAsync(Own, "user delete root", "user add root:new", "auth enable");
        Assert.Equal("k\nv\nbot\nroot\nteam/ann\n", await CtlAsync(Own, "--user root:new get k", "--user root:new user list"));
        AssertFails(await RunAsync(Own, "etcdctl3 --user team/ann: get k"), 2, "authentication failed");
    }

    [GeneratedRegex(@"\$2a\$.{56}|[0-9a-f]{64}")]
    private static partial Regex HashOrKey();

    /// <summary>Returns the credentials in the files of the backup.</summary>
    private async Task<string[]> BackUpAsync(Uri from, string name, string warning)
    {
        var run = await RunAsync(Own, $"etcdctl backup --from {from.OriginalString} {PathOf(name)}");
        Assert.True(run.Code == 0, run.Error);
        Assert.Matches(warning, run.Error);
        string content = string.Concat(Directory.GetFiles(PathOf(name), "*", SearchOption.AllDirectories).Select(File.ReadAllText));
        return [.. HashOrKey().Matches(content).Select(match => match.Value)];
    }
}
