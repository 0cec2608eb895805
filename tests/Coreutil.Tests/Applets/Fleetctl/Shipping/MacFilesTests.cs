using Coreutil.Fleetctl.Shipping;

namespace Coreutil.Tests.Applets.Fleetctl.Shipping;

public sealed class MacFilesTests
{
    [Theory]
    [InlineData(".DS_Store", true)]
    [InlineData("._index.html", true)]
    [InlineData(".htaccess", false)]
    [InlineData("__init__.py", false)]
    public void Only_the_files_of_the_Finder_stay_behind(string name, bool expected) => Assert.Equal(expected, MacFiles.IsOfFinder(name));

    [Theory]
    [InlineData("\u00FC", "u\u0308")]
    [InlineData("\u304C", "\u304B\u3099")]
    [InlineData("\uAC00", "\u1100\u1161")]
    public void A_decomposed_name_is_told_from_its_composed_form(string composed, string decomposed)
    {
        Assert.False(MacFiles.IsDecomposed(composed));
        Assert.True(MacFiles.IsDecomposed(decomposed));
    }
}
