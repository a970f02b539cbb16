public class Account implements java.io.Serializable {
    private long id;
    private String owner = "nobody";

    public long getId() { return id; }
    public void setId(long id) { this.id = id; }
    public String getOwner() { return owner; }
    public void setOwner(String owner) { this.owner = owner; }
}
