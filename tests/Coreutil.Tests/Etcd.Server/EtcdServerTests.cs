using System.Net;
using System.Net.Sockets;
using System.Text;
using Coreutil.Etcd.Api;
using Coreutil.Etcd.Client;
using Coreutil.Etcd.Server;
using Coreutil.Etcd.Server.Startup;
using Coreutil.Etcd.Server.Proxy;
using Coreutil.Etcd.Server.Settings;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Http;
using Microsoft.Extensions.Logging.Abstractions;

namespace Coreutil.Tests.Etcd.Server;

/// <summary>Complete servers with their data directories. The test opens their sockets.</summary>
public sealed class EtcdServerTests : IDisposable
{
    private readonly string _directory = Directory.CreateTempSubdirectory("etcd-server-").FullName;

    public void Dispose() => Directory.Delete(_directory, recursive: true);

    [Fact]
    public async Task A_member_restarts_with_its_keys_and_its_ID_and_a_copy_of_it_is_a_new_cluster()
    {
        string data = Path.Combine(_directory, "data");
        string backup = Path.Combine(_directory, "backup");
        string first = await ServeAsync(data, async keys => await keys.SetAsync("/k", "1", new(), CancellationToken.None));
        string second = await ServeAsync(data, async keys =>
        {
            Assert.Equal("1", await ReadAsync(keys));
            await keys.SetAsync("/k", "2", new(), CancellationToken.None);
            // The member is still running while its directory is copied.
            DataDirectoryBackup.Copy(data, "", backup, "");
            await keys.SetAsync("/k", "3", new(), CancellationToken.None);
        });
        Assert.Equal(first, second);

        var refusal = await Assert.ThrowsAsync<EtcdStartException>(() => ServeAsync(backup, _ => Task.CompletedTask));
        Assert.Contains("--force-new-cluster", refusal.Message, StringComparison.Ordinal);
        string forced = await ServeAsync(backup, async keys => Assert.Equal("2", await ReadAsync(keys)), isForced: true);
        string kept = await ServeAsync(backup, async keys => Assert.Equal("2", await ReadAsync(keys)));
        // The flag may stay in the unit file. A member that is already alone ignores it.
        Assert.Equal(kept, await ServeAsync(backup, _ => Task.CompletedTask, isForced: true));
        Assert.NotEqual(first, forced);
        Assert.Equal(forced, kept);
        await ServeAsync(data, async keys => Assert.Equal("3", await ReadAsync(keys)));
    }

    [Fact]
    public async Task A_running_member_sends_a_backup_that_can_start_as_a_new_cluster()
    {
        string backup = Path.Combine(_directory, "backup");
        string first = await ServeOnAsync(Path.Combine(_directory, "data"), async http =>
        {
            await new KeysApi(http).SetAsync("/k", "1", new(), CancellationToken.None);
            await new KeysApi(http).SetAsync("/_hidden/k", "2", new(TimeSpan.FromHours(1)), CancellationToken.None);
            await using var sent = await http.OpenStreamAsync(new(HttpMethod.Get, "/v2/backup"), CancellationToken.None);
            await DataDirectoryBackup.ReceiveAsync(sent, backup, CancellationToken.None);
        });

        string other = Path.Combine(_directory, "other");
        using var cut = new MemoryStream(await File.ReadAllBytesAsync(Assert.Single(Directory.GetFiles(Path.Combine(backup, "member", "snap")))));
        cut.SetLength(cut.Length - 1);
        Assert.Contains("an incomplete backup", (await Assert.ThrowsAsync<EtcdStartException>(() => DataDirectoryBackup.ReceiveAsync(cut, other, CancellationToken.None))).Message, StringComparison.Ordinal);
        Assert.Empty(Directory.GetFiles(other, "*", SearchOption.AllDirectories));

        Assert.Contains("--force-new-cluster", (await Assert.ThrowsAsync<EtcdStartException>(() => ServeAsync(backup, _ => Task.CompletedTask))).Message, StringComparison.Ordinal);
        string restored = await ServeAsync(backup, async keys =>
        {
            Assert.Equal("1", await ReadAsync(keys));
            Assert.InRange((await keys.GetAsync("/_hidden/k", new(), CancellationToken.None)).Node.TtlSeconds, 3000, 3600);
        }, isForced: true);
        Assert.NotEqual(first, restored);
    }

    [Fact]
    public void A_data_directory_is_locked_and_an_interrupted_replacement_of_the_log_is_completed()
    {
        var config = new EtcdConfig { DataDirectory = _directory };
        string log = Path.Combine(_directory, "member", "wal");
        Directory.CreateDirectory(log + DataDirectory.Staged);
        File.WriteAllText(Path.Combine(log + DataDirectory.Staged, "0.wal"), "");
        File.WriteAllText(Path.Combine(Directory.CreateDirectory(Path.Combine(_directory, "member", "snap")).FullName, "0.snap"), "");
        Assert.True(DataDirectory.HasMember(config));

        using (DataDirectory.Open(config))
        {
            Assert.True(File.Exists(Path.Combine(log, "0.wal")));
            Assert.Throws<EtcdStartException>(() => DataDirectory.Open(config));
        }

        DataDirectory.Open(config).Dispose();
    }

    // In Go, and therefore in upstream etcd, a header contains bytes.
    [Fact]
    public async Task A_header_may_have_any_encoding()
    {
        await using var server = await StartAsync(_directory, isForced: false, out var url);
        using var http = new HttpClient(new SocketsHttpHandler { RequestHeaderEncodingSelector = (_, _) => Encoding.Latin1 });
        using var request = new HttpRequestMessage(HttpMethod.Get, new Uri(url, "/version"));
        request.Headers.TryAddWithoutValidation("X-Name", "J\u00fcrgen");

        using var reply = await http.SendAsync(request, TestContext.Current.CancellationToken);

        Assert.Equal(System.Net.HttpStatusCode.OK, reply.StatusCode);
    }

    [Fact]
    public void The_data_of_a_removed_member_is_moved_aside_each_time()
    {
        var config = new EtcdConfig { DataDirectory = $"{_directory}/data", WalDirectory = $"{_directory}/wal" };
        string[] paths = [$"{_directory}/data/member", $"{_directory}/wal"];
        foreach (string life in (string[])["1", "2"])
        {
            foreach (string path in paths)
            {
                Directory.CreateDirectory(path);
                File.WriteAllText($"{path}/{life}", "");
            }

            EtcdServer.PutAside(config);

            Assert.DoesNotContain(paths, Directory.Exists);
            Assert.All(paths, path => Assert.Equal(life, Path.GetFileName(Assert.Single(Directory.GetFiles($"{path}.lost-its-place")))));
        }

        EtcdServer.PutAside(config);
    }

    [Fact]
    public async Task The_systems_root_user_writes_protected_keys_over_its_own_socket()
    {
        string path = Path.Combine(_directory, "run", "root.sock");
        Directory.CreateDirectory(Path.GetDirectoryName(path)!);
        using var left = new Socket(AddressFamily.Unix, SocketType.Stream, ProtocolType.Unspecified);
        left.Bind(new UnixDomainSocketEndPoint(path));
        int network = Listen(out var url);
        var config = new EtcdConfig
        {
            DataDirectory = Path.Combine(_directory, "data"),
            InheritedClientSockets = [network],
            InheritedPeerSockets = [Listen(out _)],
            ListenClientUrls = [url, new($"unix://{path}")],
            ProtectedKeys = ["/k"],
        };
        await using (await EtcdServer.StartAsync(config, NullLogger.Instance, TimeProvider.System, CancellationToken.None))
        {
            Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));
            using var remote = new EtcdHttpClient(new() { Endpoints = [url], EndpointTimeout = TimeSpan.Zero });
            using var root = new EtcdHttpClient(new() { Endpoints = [new($"unix://{path}")], EndpointTimeout = TimeSpan.Zero });
            var refused = await Assert.ThrowsAsync<EtcdException>(() => new KeysApi(remote).SetAsync("/k", "1", new(), CancellationToken.None));
            Assert.Equal(EtcdErrorCode.Unauthorized, refused.Error.Code);

            await new KeysApi(root).SetAsync("/k", "1", new(), CancellationToken.None);
            Assert.Equal("1", await ReadAsync(new KeysApi(remote)));

            // The root user needs no password on this socket, even after authentication is enabled.
            await new AuthApi(root).SetUserAsync("root", "p", CancellationToken.None);
            await new AuthApi(root).EnableAsync(CancellationToken.None);
            await new AuthApi(root).DisableAsync(CancellationToken.None);
        }

        Assert.False(File.Exists(path));
    }

    [Theory]
    [InlineData(true, false, "other users can write to")]
    [InlineData(false, true, "is no socket")]
    public async Task The_socket_for_root_is_refused_in_an_unsafe_place(bool isOpenDirectory, bool isFileThere, string refusal)
    {
        string directory = Directory.CreateDirectory(Path.Combine(_directory, "run")).FullName;
        string path = Path.Combine(directory, "root.sock");
        if (isOpenDirectory)
        {
            File.SetUnixFileMode(directory, File.GetUnixFileMode(directory) | UnixFileMode.OtherWrite | UnixFileMode.StickyBit);
        }

        if (isFileThere)
        {
            await File.WriteAllTextAsync(path, "precious");
        }

        var config = new EtcdConfig { DataDirectory = Path.Combine(_directory, "data"), InheritedPeerSockets = [Listen(out _)], ListenClientUrls = [new($"unix://{path}")] };
        var refused = await Assert.ThrowsAsync<EtcdStartException>(() => EtcdServer.StartAsync(config, NullLogger.Instance, TimeProvider.System, CancellationToken.None));

        Assert.Contains(refusal, refused.Message, StringComparison.Ordinal);
        Assert.Equal(isFileThere, File.Exists(path));
    }

    [Fact]
    public async Task A_proxy_follows_changes_of_the_members_and_saves_its_peers()
    {
        await using var newer = await LoopbackServer.StartAsync(request => MembersAsync(request, request.Request.Host.Value!, "b:1"));
        await using var older = await LoopbackServer.StartAsync(request => MembersAsync(request, newer.Url.Authority, "a:1"));
        var time = new SteppedTime();
        var config = new EtcdConfig { DataDirectory = _directory, InheritedClientSockets = [Listen(out var url)], ListenClientUrls = [url] };
        Assert.False(EtcdProxy.HasRunIn(config));
        await using (await EtcdProxy.StartAsync(config, [older.Url.OriginalString], NullLogger.Instance, time, CancellationToken.None))
        {
            using var http = new HttpClient();
            string endpoints = url + "v2/config/local/proxy";
            Assert.Contains("http://a:1", await http.GetStringAsync(endpoints), StringComparison.Ordinal);
            for (int attempt = 0; !(await http.GetStringAsync(endpoints)).Contains("http://b:1", StringComparison.Ordinal); attempt++)
            {
                Assert.True(attempt < 10_000, "the endpoints did not change");
                time.Advance(config.Proxy.RefreshInterval);
            }
        }

        Assert.True(EtcdProxy.HasRunIn(config));
        var again = config with { InheritedClientSockets = [Listen(out url)], ListenClientUrls = [url] };
        await using (await EtcdProxy.StartAsync(again, ["http://127.0.0.1:1"], NullLogger.Instance, time, CancellationToken.None))
        {
            using var http = new HttpClient();
            Assert.Contains("http://b:1", await http.GetStringAsync(url + "v2/config/local/proxy"), StringComparison.Ordinal);
        }
    }

    private static Task MembersAsync(HttpContext context, string peer, string client)
    {
        context.Response.Headers["X-Etcd-Cluster-Id"] = "7";
        return context.Response.WriteAsync($$"""[{"id":1,"peerURLs":["http://{{peer}}"],"name":"m1","clientURLs":["http://{{client}}"]}]""");
    }

    private static async Task<string?> ReadAsync(KeysApi keys) => (await keys.GetAsync("/k", new(IsQuorum: true), CancellationToken.None)).Node.Value;

    /// <summary>Runs a member alone during the call. Returns its ID.</summary>
    private static Task<string> ServeAsync(string directory, Func<KeysApi, Task> use, bool isForced = false) =>
        ServeOnAsync(directory, http => use(new KeysApi(http)), isForced);

    private static async Task<string> ServeOnAsync(string directory, Func<EtcdHttpClient, Task> use, bool isForced = false)
    {
        await using var server = await StartAsync(directory, isForced, out var url);
        using var http = new EtcdHttpClient(new() { Endpoints = [url], EndpointTimeout = TimeSpan.Zero });
        await use(http);
        var self = Assert.Single(await new MembersApi(http).ListAsync(CancellationToken.None));
        Assert.Equal("default", self.Name);
        var version = await http.SendAsync(new(HttpMethod.Get, "/version"), CancellationToken.None);
        Assert.Contains("\"etcdcluster\":\"2.3.0\"", Encoding.UTF8.GetString(version.Body), StringComparison.Ordinal);
        return self.IdText;
    }

    internal static Task<EtcdServer> StartAsync(string directory, bool isForced, out Uri url)
    {
        var config = new EtcdConfig
        {
            DataDirectory = directory,
            ForcesNewCluster = isForced,
            InheritedClientSockets = [Listen(out url)],
            InheritedPeerSockets = [Listen(out _)],
            ListenClientUrls = [url],
        };
        return EtcdServer.StartAsync(config, NullLogger.Instance, TimeProvider.System, CancellationToken.None);
    }

    /// <summary>A socket on a free port, as a service manager passes it on. The process that receives the descriptor closes it.</summary>
    private static int Listen(out Uri url)
    {
        // The socket is not disposed. Disposal would wait forever for a descriptor that now belongs to the server.
        var socket = new Socket(AddressFamily.InterNetwork, SocketType.Stream, ProtocolType.Tcp);
        socket.Bind(new IPEndPoint(IPAddress.Loopback, 0));
        socket.Listen();
        url = new Uri($"http://{socket.LocalEndPoint}");
        int descriptor = (int)socket.Handle;
        socket.SafeHandle.SetHandleAsInvalid();
        return descriptor;
    }
}
