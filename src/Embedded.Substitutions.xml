<!-- This seed would need OpenSSL. It serves only the search for duplicate properties, which the small programs do not switch on. -->
<linker>
  <assembly fullname="System.Text.Json">
    <type fullname="System.Marvin">
      <method signature="System.Void .cctor()" body="stub" />
    </type>
  </assembly>
</linker>
