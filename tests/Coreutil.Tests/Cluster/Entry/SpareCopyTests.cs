using Coreutil.Cluster.Join;
using Coreutil.Cluster.Node;
using Coreutil.Cluster.Setup;
using static Coreutil.Tests.Cluster.TestNodes;

namespace Coreutil.Tests.Cluster.Entry;

// docs/reference/faults.md, "A damaged file".
public sealed class SpareCopyTests : IAsyncLifetime
{
    private readonly TestNodes _nodes = new();
    private readonly List<string> _reports = [];

    private NodeRequest Node => _nodes.Request("a");

    private ClusterDirectory Files => new(Node.DataDirectory);

    public async ValueTask InitializeAsync()
    {
        await PrepareAsync(Node);
        Files.Publish(Node.Member.Address);
    }

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Theory]
    [InlineData("authority.pem")]
    [InlineData("member.pem")]
    [InlineData("trusted.pem")]
    [InlineData("roster.json")]
    [InlineData("address")]
    public void A_deleted_emptied_or_flipped_file_comes_back(string name)
    {
        string path = $"{Files.Location}/{name}";
        byte[] whole = File.ReadAllBytes(path);
        foreach (var damage in (Action<string>[])[File.Delete, file => File.WriteAllBytes(file, []), Flip])
        {
            damage(path);
            Files.Mend(_reports.Add);
            Assert.Equal(whole, File.ReadAllBytes(path));
        }

        Assert.Equal(3, _reports.Count(report => report.StartsWith(path, StringComparison.Ordinal)));
    }

    [Fact]
    public void Neither_a_damaged_copy_nor_one_that_an_earlier_release_has_outdated_replaces_a_file()
    {
        byte[] copy = File.ReadAllBytes($"{Files.Location}/spare");
        Flip($"{Files.Location}/spare");
        Files.Mend(_reports.Add);

        Files.Prepare(Node.Member with { Address = System.Net.IPAddress.Parse("127.0.0.2") }, IdOf(Node), Files.Roster!.Prefix);
        Files.Mend(_reports.Add);
        File.WriteAllBytes($"{Files.Location}/spare", copy);
        Files.Mend(_reports.Add);

        Assert.Equal("127.0.0.2", $"{Files.Address}");
        Assert.Empty(_reports);
    }

    [Theory]
    [InlineData("damaged", true)]
    [InlineData("whole", false)]
    [InlineData("none", false)]
    public async Task Etcd_is_restarted_only_if_it_runs_with_the_damaged_file(string copyOfEtcd, bool isRestarted)
    {
        string path = $"{Files.Location}/member.pem";
        string copy = $"{Directory.CreateDirectory(Node.DataDirectory + InstalledServices.Credentials).FullName}/member.pem";
        List<string> commands = [];
        var systemd = SystemdHost.Local with { Root = Node.DataDirectory, AskAsync = RecordAsync };
        if (copyOfEtcd != "none")
        {
            File.Copy(path, copy);
        }

        if (copyOfEtcd == "damaged")
        {
            Flip(copy);
        }

        Flip(path);
        await ClusterFileRepair.RunAsync(Files, systemd, _reports.Add, TestContext.Current.CancellationToken);

        Assert.Equal(isRestarted ? ["try-restart --no-block -- etcd.service"] : [], commands);

        Task<string[]> RecordAsync(string[] arguments, CancellationToken cancel)
        {
            commands.Add(string.Join(' ', arguments));
            return Task.FromResult<string[]>([]);
        }
    }

    private static void Flip(string path)
    {
        byte[] bytes = File.ReadAllBytes(path);
        bytes[bytes.Length / 2] ^= 1;
        File.WriteAllBytes(path, bytes);
    }
}
