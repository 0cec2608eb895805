using Coreutil.Fleet.Containers.Images;
using Coreutil.Fleet.Jobs.Quadlets;

namespace Coreutil.Tests.Fleet.Images;

// docs/reference/faults.md, "A damaged file".
public sealed class ImageDamageTests : IDisposable
{
    private const string Web = $"{PinnedImage.OwnPrefix}web:1";
    private const string Other = $"{PinnedImage.OwnPrefix}other:1";

    private readonly FakeEngine _engine = new();

    public ImageDamageTests()
    {
        _engine.Tag(Web, "a");
        _engine.Tag(Other, "b");
        _engine.Tag("foreign:1", "c");
    }

    private static CancellationToken Cancel => TestContext.Current.CancellationToken;

    public void Dispose() => _engine.Dispose();

    [Theory]
    [InlineData("first", false, true)]
    [InlineData("second", true, true)]
    [InlineData("second", false, false)]
    public async Task An_image_is_not_trusted_if_the_machine_has_booted_between_its_load_and_its_sync(string boot, bool isSynced, bool stays)
    {
        var first = InBoot("first");
        first.NoteTransfer(Web);
        if (isSynced)
        {
            await first.ConfirmAsync(Web, (await first.ReadAsync(_engine.Client, Web, Cancel))!, Cancel);
        }

        Assert.Equal(stays, await InBoot(boot).ReadAsync(_engine.Client, Web, Cancel) is not null);
    }

    [Fact]
    public async Task The_layers_of_an_interrupted_load_go_also_if_the_engine_has_lost_their_tag()
    {
        InBoot("first").NoteTransfer(Web);
        _engine.Prune();
        var second = InBoot("second");

        await Assert.ThrowsAsync<IOException>(
            () => second.ClearInterruptedAsync(_engine.Client, Web, () => throw new IOException(), Cancel));
        await second.ClearInterruptedAsync(_engine.Client, Web, LoadAsync, Cancel);
        Assert.Empty(_engine.Tags);

        await LoadAsync();
        await second.ClearInterruptedAsync(_engine.Client, Web, LoadAsync, Cancel);
        Assert.NotNull(await second.ReadAsync(_engine.Client, Web, Cancel));

        Task LoadAsync()
        {
            _engine.Tag(Web, "a");
            return Task.CompletedTask;
        }
    }

    [Fact]
    public async Task Only_the_own_images_that_the_engine_cannot_read_are_removed()
    {
        _engine.Answer($"image inspect {Web}", $"! look_up {Web} || fail 'readlink /var/lib/docker: invalid argument'; fail No such image");
        _engine.Answer("image inspect foreign", "fail 'readlink /var/lib/docker: invalid argument'");

        Assert.Null(await InBoot("first").ReadAsync(_engine.Client, Web, Cancel));
        Assert.Equal([$"rmi {Web}"], _engine.CallsOf("rmi"));
    }

    private ImageDamage InBoot(string boot) => new($"{_engine.Root}/notes", boot);
}
