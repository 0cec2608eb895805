using Coreutil.Confd.Backends;
using Coreutil.Confd.Resources;
using Coreutil.Confd.Settings;

namespace Coreutil.Tests.Confd.Resources;

// A faulty edit does not stop the running confd.
public sealed class ResourceCatalogTests : IDisposable
{
    private readonly Workshop _workshop = new();
    private readonly BackendPool _backends;
    private readonly ResourceCatalog _catalog;

    public ResourceCatalogTests()
    {
        _backends = new BackendPool(_workshop, TimeProvider.System);
        _catalog = new ResourceCatalog(_workshop.Settings, _backends, _workshop);
    }

    public void Dispose()
    {
        _backends.Dispose();
        _workshop.Dispose();
    }

    [Fact]
    public void A_resource_that_became_invalid_keeps_its_last_valid_content()
    {
        _workshop.Resource("a", "", "mode = \"0600\"");
        _workshop.Resource("b", "");
        _catalog.Load();

        File.WriteAllText(_workshop["conf.d/a.toml"], "[template");
        Assert.Equal(["0600", ""], _catalog.Load().Select(resource => resource.Mode));

        _workshop.Resource("a", "", "mode = \"0644\"");
        Assert.Equal(["0644", ""], _catalog.Load().Select(resource => resource.Mode));
    }

    [Fact]
    public void A_resource_that_was_never_valid_is_skipped_and_reported()
    {
        File.WriteAllText(_workshop["conf.d/a.toml"], "");
        _workshop.Resource("b", "");

        Assert.Equal([_workshop["conf.d/b.toml"]], _catalog.Load().Select(resource => resource.Path));
        Assert.Contains($"empty src template: {_workshop["conf.d/a.toml"]} has no table [template]", _workshop.Log);
        Assert.Throws<ConfdException>(() => _catalog.LoadStrictly());
    }

    [Fact]
    public void A_deleted_resource_is_removed()
    {
        _workshop.Resource("a", "");
        _workshop.Resource("b", "");
        _catalog.Load();

        File.Delete(_workshop["conf.d/a.toml"]);

        Assert.Equal([_workshop["conf.d/b.toml"]], _catalog.Reload().Select(resource => resource.Path));
    }

    // The administrator deleted the resource, so its old content is no longer used.
    [Fact]
    public void A_resource_that_was_deleted_and_returns_invalid_is_skipped()
    {
        _workshop.Resource("a", "");
        _workshop.Resource("b", "");
        _catalog.Load();
        File.Delete(_workshop["conf.d/a.toml"]);
        _catalog.Reload();

        File.WriteAllText(_workshop["conf.d/a.toml"], "[template");

        Assert.Equal([_workshop["conf.d/b.toml"]], _catalog.Reload().Select(resource => resource.Path));
    }

    [Fact]
    public void All_resources_stay_while_the_directory_is_missing()
    {
        _workshop.Resource("a", "");
        _catalog.Load();

        Directory.Move(_workshop["conf.d"], _workshop["away"]);

        Assert.Equal([_workshop["conf.d/a.toml"]], _catalog.Reload().Select(resource => resource.Path));
    }
}
