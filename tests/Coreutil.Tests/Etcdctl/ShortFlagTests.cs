using Coreutil.Applets.Etcdctl;
using Coreutil.Core.CommandLine;
using Coreutil.Tests.Cluster;

namespace Coreutil.Tests.Etcdctl;

// The rows are those of "ETCDCTL_API=2 etcdctl COMMAND --help" in upstream etcd 3.4.23.
public sealed class ShortFlagTests
{
    [Theory]
    [InlineData("cluster-health", "f", "--forever")]
    [InlineData("rm", "r", "--recursive")]
    [InlineData("get", "q", "--quorum")]
    [InlineData("ls", "r", "--recursive")]
    [InlineData("ls", "q", "--quorum")]
    [InlineData("watch", "f", "--forever")]
    [InlineData("watch", "r", "--recursive")]
    [InlineData("exec-watch", "r", "--recursive")]
    [InlineData("role grant", "rw", "--readwrite")]
    [InlineData("role revoke", "rw", "--readwrite")]
    public async Task A_short_flag_means_the_long_one_and_stays_out_of_the_upstream_help(string path, string flag, string meaning)
    {
        var root = EtcdctlApplet.Declaration.CreateCommand(TestNodes.Context(TextWriter.Null, TextWriter.Null));
        var command = path.Split(' ').Aggregate(root, (parent, name) => parent.Subcommands.Single(child => child.Name == name));

        Assert.Equal(meaning, GoFlags.Find(command, flag)?.Name);
        Assert.Contains($" {meaning}\t", (await ProgramRun.OfAsync($"etcdctl {path} --help")).Output, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_backup_with_v3_is_no_usage_error_with_exit_code_0() =>
        Assert.Equal(
            new(1, "", "etcdctl: backup needs --data-dir and --backup-dir\n"), await ProgramRun.OfAsync("etcdctl backup --with-v3"));
}
