using Coreutil.Fleet.Containers;
using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Tests.Fleet.Images;

// docs/reference/container-files.md, "Images".
public sealed class ImagePullTests : IDisposable
{
    private const string Name = "example.com/web:1";

    private readonly FakeEngine _engine = new();

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => _engine.Dispose();

    [Fact]
    public async Task A_new_image_stays_only_under_the_tag_of_fleet()
    {
        var image = await PullAsync(Name);

        Assert.Equal(FakeEngine.Digest, image.Name.Digest);
        Assert.Equal([$"{image.OwnTag} {FakeEngine.Pulled}"], _engine.Tags);
    }

    [Theory]
    [InlineData("older")]
    [InlineData(FakeEngine.Pulled)]
    public async Task The_tag_of_another_user_keeps_its_image(string id)
    {
        _engine.Tag(Name, id);

        var image = await PullAsync(Name);

        Assert.Equal([$"{Name} {id}", $"{image.OwnTag} {FakeEngine.Pulled}"], _engine.Tags);
        Assert.StartsWith($"tag {id} {PinnedImage.OwnPrefix}web/displaced:", _engine.CallsOf("tag")[0], StringComparison.Ordinal);
    }

    [Theory]
    [InlineData("fail denied", "denied")]
    [InlineData("echo $2 newer >>tags", "reports no digest")]
    [InlineData("echo $2 >>tags", "has removed it at once")]
    public async Task A_failed_pull_leaves_the_tags_as_they_were(string pull, string cause)
    {
        _engine.Tag(Name, "older");
        _engine.Answer("pull", pull);

        var failure = await Assert.ThrowsAsync<EngineException>(() => PullAsync(Name));

        Assert.Contains(cause, failure.Message, StringComparison.Ordinal);
        Assert.Equal([$"{Name} older"], _engine.Tags);
    }

    [Fact]
    public async Task A_digest_that_the_engine_has_needs_no_registry()
    {
        string name = $"example.com/web@{FakeEngine.DigestOf('a')}";
        _engine.Tag(name, "present");
        _engine.Answer("pull", "fail the registry is down");

        var image = await PullAsync(name);

        Assert.Equal(FakeEngine.DigestOf('a'), image.Name.Digest);
        Assert.Equal([$"{name} present", $"{image.OwnTag} present"], _engine.Tags);
    }

    [Fact]
    public async Task The_printed_digest_prevails_over_those_of_earlier_pulls()
    {
        _engine.Describe($"'RepoDigests': ['web@{FakeEngine.DigestOf('a')}']");

        Assert.Equal(FakeEngine.Digest, (await PullAsync(Name)).Name.Digest);
    }

    [Theory]
    [InlineData("echo layers", "echo '\"platform\"'", 'b')]
    [InlineData("echo '\"platform\"'", "echo layers", 'a')]
    [InlineData("fail reading manifest", "echo layers", 'b')]
    [InlineData("fail reading manifest", "fail not a list", 'b')]
    public async Task Of_the_digests_of_Podman_the_one_for_most_machines_counts(string manifestA, string manifestB, char chosen)
    {
        _engine.Describe($"'RepoDigests': ['web@{FakeEngine.DigestOf('b')}', 'web@{FakeEngine.DigestOf('a')}']");
        _engine.Answer("pull", "echo $2 newer >>tags");
        _engine.Answer("manifest inspect example.com/web@sha256:a", manifestA);
        _engine.Answer("manifest inspect example.com/web@sha256:b", manifestB);

        Assert.Equal(FakeEngine.DigestOf(chosen), (await PullAsync(Name)).Name.Digest);
    }

    private async Task<PinnedImage> PullAsync(string name) =>
        (await new ImagePull(_engine.Client, ImageName.Parse(name)!).RunAsync(Cancel)).Image;
}
