using System.Net;
using System.Security.Cryptography;
using Coreutil.Fleet.Api.Client;
using Coreutil.Fleet.Api.Server;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Hosts;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Registry;
using Coreutil.Fleet.Uploads;
using Coreutil.Tests.Etcd.Client;
using Microsoft.AspNetCore.Connections;
using Microsoft.AspNetCore.Connections.Features;
using Microsoft.AspNetCore.Http;

namespace Coreutil.Tests.Fleet.Uploads;

// docs/reference/fleet-api.md, /x-files. fleetctl and other machines call a member, which has one peer.
public sealed class FilesHandlerTests : IAsyncLifetime
{
    private static readonly byte[] _content = "program"u8.ToArray();
    private static readonly string _sum = Convert.ToHexStringLower(SHA256.HashData(_content));
    private static readonly TimeSpan _timeout = TimeSpan.FromSeconds(10);
    private readonly string _root = Directory.CreateTempSubdirectory("uploads-").FullName;
    private readonly SteppedTime _time = new();
    private readonly HttpClient _http = new(new WithoutTls());
    private readonly OwnFiles _member;
    private readonly OwnFiles _peer;
    private RequestDelegate _answer;
    private RegistrySnapshot? _registry;
    private LoopbackServer _server = null!;
    private FleetApiClient _api = null!;

    public FilesHandlerTests()
    {
        _member = Create("member", _ => Task.FromResult<IFileHolder[]>([_peer!]));
        _peer = Create("peer", _ => Task.FromResult<IFileHolder[]>([Remote]));
        var cluster = new ClusterFiles(_member, _ => Task.FromResult<IFileHolder[]>([_peer]), _time, CancellationToken.None);
        _answer = new FilesHandler(cluster, _member, () => Task.FromResult(_registry)).AnswerAsync;
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    private static FetchItem Item => FetchItem.Parse($"cluster:app sha256:{_sum}")!;

    /// <summary>The member as another machine sees it. A machine's API has the third port after its first one.</summary>
    private RemoteFiles Remote => new(new("member", "127.0.0.1", _server.Url.Port - 3, ""), _http, _time);

    private ClusterFiles OfWorker => new(own: null, _ => Task.FromResult<IFileHolder[]>([Remote]), _time, Cancel);

    public async ValueTask InitializeAsync()
    {
        _server = await LoopbackServer.StartAsync(http => _answer(http));
        _api = new(_server.Url);
    }

    public async ValueTask DisposeAsync()
    {
        _api.Dispose();
        _http.Dispose();
        await _server.DisposeAsync();
        Directory.Delete(_root, recursive: true);
    }

    [Fact]
    public async Task A_file_is_missing_until_its_upload_and_then_reaches_the_peer()
    {
        Assert.False(await _api.ReplicateAsync(_sum, Cancel));

        await UploadAsync(_api, _content);

        Assert.True(await _api.ReplicateAsync(_sum, Cancel));
        Assert.Equal(_content, File.ReadAllBytes(_peer.Store.PathOf(_sum)));
    }

    [Theory]
    [InlineData(7, "does not have its checksum")]
    [InlineData(200_000, "upload_limit")]
    public async Task A_refused_upload_has_its_reason_and_leaves_nothing(int length, string reason)
    {
        await AssertRefusedAsync(UploadAsync(_api, new byte[length]), reason);
        await AssertRefusedAsync(UploadAsync(OfWorker, new byte[length]), reason);

        Assert.Empty(_member.Store.List());
    }

    [Fact]
    public async Task A_file_without_a_majority_is_neither_confirmed_nor_missing()
    {
        await UploadAsync(_api, _content);
        File.WriteAllText($"{_root}/peer", "in the way");

        await AssertRefusedAsync(_api.ReplicateAsync(_sum, Cancel), "2 of the 2 members .* peer: .*cannot use");
    }

    [Fact]
    public async Task A_member_confirms_a_file_only_when_it_has_copied_it()
    {
        await AssertRefusedAsync(_api.KeepFileAsync(_sum, Cancel), "no member has the file");
        await AssertRefusedAsync(Remote.KeepAsync(_sum, Cancel), "no member has the file");
        await _peer.StoreAsync(_sum, new MemoryStream(_content), _content.Length, Cancel);

        await Remote.KeepAsync(_sum, Cancel);

        Assert.Equal(_content, File.ReadAllBytes(_member.Store.PathOf(_sum)));
    }

    [Fact]
    public async Task A_machine_without_files_passes_an_upload_on_and_learns_its_length()
    {
        var missing = await Assert.ThrowsAsync<FetchException>(() => OfWorker.ReadLengthAsync(Item, Cancel));

        await UploadAsync(OfWorker, _content);

        Assert.False(missing.IsFinal);
        Assert.Equal(_content.Length, await OfWorker.ReadLengthAsync(Item, Cancel));
    }

    [Fact]
    public Task The_error_for_a_missing_file_is_not_its_content() => AssertRefusedAsync(Remote.OpenAsync(_sum, Cancel), "lacks the file");

    [Fact]
    public async Task A_browser_does_not_take_a_file_for_a_page()
    {
        await UploadAsync(_api, _content);

        using var reply = await _http.GetAsync(new Uri(_server.Url, $"/fleet/v1/x-files/{_sum}"), Cancel);

        Assert.Equal(HttpStatusCode.OK, reply.StatusCode);
        Assert.Equal("application/octet-stream", reply.Content.Headers.ContentType?.MediaType);
        Assert.Equal(["nosniff"], reply.Headers.GetValues("X-Content-Type-Options"));
    }

    [Theory]
    [InlineData("PUT", 'a', "", 411)]
    [InlineData("DELETE", 'a', "", 405)]
    [InlineData("GET", 'a', "/keep", 405)]
    [InlineData("GET", 'A', "", 400)]
    [InlineData("GET", '.', "", 400)]
    public async Task A_wrong_request_is_refused(string method, char digit, string action, int status)
    {
        var http = new DefaultHttpContext { Request = { Method = method, Path = $"/fleet/v1/x-files/{new string(digit, 64)}{action}" } };

        await _answer(http);

        Assert.Equal(status, http.Response.StatusCode);
    }

    [Theory]
    [InlineData("worker", true, 200)]
    [InlineData("worker", false, 403)]
    [InlineData("member", true, 403)]
    public async Task A_worker_gets_only_the_files_of_its_own_units(string home, bool namesFile, int status)
    {
        await UploadAsync(_api, _content);
        var job = Fleets.Job("web.service", on: home);
        string text = $"[X-Fleet]\nFetch=cluster:lib sha256:{1:D64}\nFetch=cluster:app sha256:{(namesFile ? _sum : new('0', 64))}\n";
        var empty = RegistrySnapshot.Empty;
        _registry = empty with
        {
            Machines = empty.Machines.Add("worker", Fleets.Machine("worker")),
            Jobs = empty.Jobs.Add(job.Name, job),
            UnitFiles = empty.UnitFiles.Add(job.Unit.Hash, RegistryJson.WriteUnit(new(job.Unit.Hash, text))),
        };

        Assert.Equal(status, await GetAsWorkerAsync());
    }

    [Fact]
    public async Task Without_etcd_a_worker_gets_no_file()
    {
        await UploadAsync(_api, _content);

        Assert.Equal(403, await GetAsWorkerAsync());
    }

    [Theory]
    [InlineData(404, """{ "error": { "code": 404, "message": "" } }""", "keeps no files")]
    [InlineData(502, "<html>", "status 502")]
    [InlineData(500, "{}", "status 500")]
    public async Task The_answer_of_another_server_is_no_success(int status, string body, string reason)
    {
        _answer = http =>
        {
            http.Response.StatusCode = status;
            return http.Response.WriteAsync(body, http.RequestAborted);
        };

        await AssertRefusedAsync(Remote.KeepAsync(_sum, Cancel), reason);
    }

    [Fact]
    public async Task A_broken_connection_is_a_failure_and_no_missing_file()
    {
        _answer = http =>
        {
            http.Abort();
            return Task.CompletedTask;
        };

        await AssertRefusedAsync(UploadAsync(_api, _content), "broke off");
        await AssertRefusedAsync(OfWorker.ReplicateAsync(_sum, Cancel), "1 of the 1 members .* does not answer");
    }

    [Fact]
    public async Task A_copy_ends_when_its_member_no_longer_answers()
    {
        _answer = http => Task.Delay(Timeout.Infinite, http.RequestAborted);
        var copying = Remote.KeepAsync(_sum, Cancel);

        await _time.PassAsync(_timeout);
        await _time.PassAsync(_timeout);

        await AssertRefusedAsync(copying, "does not answer");
    }

    [Fact]
    public async Task A_cancelled_copy_is_no_success()
    {
        _answer = http => Task.Delay(Timeout.Infinite, http.RequestAborted);
        using var stop = new CancellationTokenSource();
        var copying = Remote.KeepAsync(_sum, stop.Token);

        await stop.CancelAsync();

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => copying.Soon());
    }

    [Fact]
    public async Task A_cancelled_check_does_not_take_a_file_for_damaged()
    {
        await UploadAsync(_api, _content);
        _time.Advance(OwnFiles.Hold);

        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => _member.KeepAsync(_sum, new(canceled: true)));

        Assert.Single(_member.Store.List());
    }

    [Fact]
    public async Task A_machine_without_files_confirms_no_copy()
    {
        _answer = new FilesHandler(OfWorker, own: null, () => Task.FromResult(_registry)).AnswerAsync;

        await AssertRefusedAsync(Remote.KeepAsync(_sum, Cancel), "keeps no files");
        await AssertRefusedAsync(Remote.FindLengthAsync(_sum, Cancel), "status 409");
    }

    [Fact]
    public async Task A_copy_may_take_long_while_its_member_answers()
    {
        var copied = new TaskCompletionSource();
        _answer = http => http.Request.Method == "HEAD" ? Task.CompletedTask : copied.Task;
        var copying = Remote.KeepAsync(_sum, Cancel);

        await _time.PassAsync(_timeout);
        copied.SetResult();

        Assert.Null(await Record.ExceptionAsync(() => copying.Soon()));
    }

    [Fact]
    public async Task A_download_that_breaks_off_is_a_failure_of_its_member()
    {
        _answer = http =>
        {
            http.Response.ContentLength = _content.Length;
            return http.Response.WriteAsync("pro", http.RequestAborted);
        };

        var failure = await Assert.ThrowsAsync<FetchException>(() => OfWorker.DownloadAsync(Item, Stream.Null, Cancel).Soon());

        Assert.Matches("the copy from .* has failed", failure.Message);
    }

    [Theory]
    [InlineData(null, 403)]
    [InlineData("worker:password", 204)]
    public async Task A_worker_may_pass_on_an_upload_only_with_an_external_etcd(string? credentials, int status)
    {
        await UploadAsync(_api, _content);
        var http = new DefaultHttpContext { Request = { Method = "POST", Path = $"/fleet/v1/x-files/{_sum}/keep" } };
        http.Features.Set(new Host("worker", "127.0.0.1", 1, "", IsWorker: true, EtcdCredentials: credentials));

        // The server marks a worker's connection under a key of its own, so each key finds this mark.
        var marks = new Dictionary<object, object?>(EqualityComparer<object>.Create((_, _) => true, _ => 0)) { [""] = "read-only" };
        await using var connection = new DefaultConnectionContext { Items = marks };
        http.Features.Set<IConnectionItemsFeature>(connection);

        await _answer(http);

        Assert.Equal(status, http.Response.StatusCode);
    }

    [Fact]
    public Task A_file_that_has_just_gone_is_a_failure_of_its_member() =>
        Assert.ThrowsAsync<UploadException>(() => _member.OpenAsync(_sum, Cancel));

    private static Task UploadAsync(IFilesApi files, byte[] content) =>
        files.UploadAsync(_sum, new MemoryStream(content), content.Length, Cancel);

    private static async Task AssertRefusedAsync(Task work, string reason) =>
        Assert.Matches(reason, (await Assert.ThrowsAsync<UploadException>(() => work.Soon())).Message);

    private OwnFiles Create(string name, OtherHolders others) =>
        new(name, new($"{_root}/{name}", _time), limit: 100, others, _ => Task.FromResult(new FileUses([], [])));

    private async Task<int> GetAsWorkerAsync()
    {
        var http = new DefaultHttpContext { Request = { Method = "GET", Path = $"/fleet/v1/x-files/{_sum}" } };
        http.Features.Set(new Host("worker", "127.0.0.1", 1, "", IsWorker: true));
        await _answer(http);
        return http.Response.StatusCode;
    }

    private sealed class WithoutTls() : DelegatingHandler(new SocketsHttpHandler { UseProxy = false })
    {
        protected override Task<HttpResponseMessage> SendAsync(HttpRequestMessage request, CancellationToken cancellationToken)
        {
            request.RequestUri = new UriBuilder(request.RequestUri!) { Scheme = "http" }.Uri;
            return base.SendAsync(request, cancellationToken);
        }
    }
}
