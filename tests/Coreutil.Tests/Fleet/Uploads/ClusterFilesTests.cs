using System.Security.Cryptography;
using Coreutil.Fleet.Fetching;
using Coreutil.Fleet.Fetching.Uploads;
using Coreutil.Fleet.Jobs;
using Coreutil.Fleet.Uploads;

namespace Coreutil.Tests.Fleet.Uploads;

// docs/reference/fetch.md. Each word is a member: it "has" or "lacks" the file, or is "full", "down" or "silent".
public sealed class ClusterFilesTests
{
    private static readonly byte[] _content = "program"u8.ToArray();
    private static readonly FetchItem _item =
        FetchItem.Parse($"cluster:app sha256:{Convert.ToHexStringLower(SHA256.HashData(_content))}")!;

    private readonly List<long> _room = [];

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    [Theory]
    [InlineData("down lacks has", true)]
    [InlineData("silent has lacks", true)]
    [InlineData("down full has lacks lacks", true)]
    [InlineData("down lacks lacks", false)]
    public async Task A_majority_decides_whether_a_file_is_there(string members, bool isThere) =>
        Assert.Equal(isThere, await Create(members).ReplicateAsync(_item.Sha256, Cancel).Soon());

    [Theory]
    [InlineData("has full down")]
    [InlineData("has lacks full full")]
    [InlineData("lacks down down")]
    public Task A_minority_decides_nothing(string members) =>
        Assert.ThrowsAsync<UploadException>(() => Create(members).ReplicateAsync(_item.Sha256, Cancel));

    [Fact]
    public async Task A_download_needs_one_member_and_makes_its_room()
    {
        using var file = new MemoryStream();

        await Create("silent down lacks has has").DownloadAsync(_item, file, Cancel).Soon();

        Assert.Equal(_content, file.ToArray());
        Assert.Equal(_content.Length, Assert.Single(_room));
    }

    [Fact]
    public async Task A_download_is_tried_again_and_names_the_member_that_is_down()
    {
        var failure = await Assert.ThrowsAsync<FetchException>(() => Create("lacks down").DownloadAsync(_item, Stream.Null, Cancel));

        Assert.Contains("(down: no answer)", failure.Message, StringComparison.Ordinal);
        Assert.False(failure.IsFinal);
    }

    private ClusterFiles Create(string members)
    {
        IFileHolder[] holders = [.. members.Split(' ').Select(state => new Member(state))];
        return new(own: null, _ => Task.FromResult(holders), new SteppedTime(), Cancel)
        {
            MakeRoom = (length, _) =>
            {
                _room.Add(length);
                return Task.CompletedTask;
            },
        };
    }

    private sealed class Member(string state) : IFileHolder
    {
        public string Address => state;

        public Task<long?> FindLengthAsync(string sum, CancellationToken cancel) => state switch
        {
            "down" => throw new UploadException("no answer"),
            "silent" => new TaskCompletionSource<long?>().Task,
            "has" => Task.FromResult<long?>(_content.Length),
            _ => Task.FromResult<long?>(null),
        };

        public Task<Stream> OpenAsync(string sum, CancellationToken cancel) => Task.FromResult<Stream>(new MemoryStream(_content));

        public Task StoreAsync(string sum, Stream content, long length, CancellationToken cancel) => KeepAsync(sum, cancel);

        public Task KeepAsync(string sum, CancellationToken cancel) =>
            state == "full" ? throw new UploadException("no room") : FindLengthAsync(sum, cancel);
    }
}
